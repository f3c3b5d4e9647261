package evidence

import (
	"fmt"
	"slices"
	"time"
)

// This file derives from an archive's verified records and the trust policy what an export's attestation states.
//
// Every member's log is needed from its first record. A message key works for as long as it is kept, so an archive without
// its oldest files could hide one.

// limitNewestFiles is what an export shows, but an archive may not.
const limitNewestFiles = "a disk rollback or a clock correction that only an archive's newest records would show, if they " +
	"were lost or deleted"

// LogEnd is the time up to which an archive has a node's log.
type LogEnd struct {
	Node string    `json:"node"`
	End  time.Time `json:"end,omitzero"` // zero if no record is verified
	// Final reports that the node shut down and was removed, so that no record follows.
	Final bool `json:"final,omitempty"`
}

func (e LogEnd) String() string {
	switch {
	case e.End.IsZero():
		return e.Node + " has no verified records"
	case e.Final:
		return e.Node + " ends with its shutdown and removal after " + formatTime(e.End)
	default:
		return e.Node + " ends at " + formatTime(e.End)
	}
}

func (f *evidenceFacts) addGap(node, format string, args ...any) {
	f.gaps = append(f.gaps, oneLine(node+": "+fmt.Sprintf(format, args...)))
}

func (s *archiveScan) facts() *evidenceFacts {
	facts := &evidenceFacts{verdict: Verified, allTenants: true, limits: []string{limitNewestFiles}}
	for _, log := range s.logs {
		facts.logs = append(facts.logs, logFacts{node: log.node})
		if log.holeFrom > 0 {
			facts.addGap(log.node, "records %d to %d are missing, damaged or not cosigned; use another copy of the archive",
				log.holeFrom, log.holeTo)
		}
	}

	var needed []*archivedLog
	for _, node := range s.members() {
		log := s.checkMember(facts, node)
		if log == nil {
			facts.ends = append(facts.ends, LogEnd{Node: node})
			continue
		}

		needed = append(needed, log)
		facts.ends = append(facts.ends, LogEnd{Node: node, End: log.end(), Final: s.isFinal(log)})
	}

	s.setCoverage(facts)
	facts.fingerprintsSince = s.fingerprintsSince(needed)
	if len(facts.gaps) > 0 {
		facts.verdict = Incomplete
	}
	return facts
}

// members returns the nodes that were members before the horizon.
func (s *archiveScan) members() []string {
	nodes := append(s.policy.Members("", unixEpoch, s.horizon), s.history.members()...)
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// checkMember notes the gaps in a member's records, and returns the log that must reach the horizon, or nil.
func (s *archiveScan) checkMember(facts *evidenceFacts, node string) (log *archivedLog) {
	if !slices.Contains(s.known, node) {
		facts.addGap(node, "the archive names this member, but the trust policy lacks it; pass a newer --policy")
		return nil
	}

	for _, l := range s.logs {
		if l.node != node {
			continue
		}

		if len(l.damage) > 0 {
			facts.addGap(node, "%s; use another copy of the archive", l.damage[0])
		}

		if l.steppedBack {
			facts.addGap(node, "its clock was set back, so a key or an encryption that is dated %s may be older; "+
				"choose a later --last-change", formatTime(l.skippedAt))
		}

		// A log that the node started after the horizon, because it had lost records, is not needed.
		if l.last > 0 && (log == nil || log.end().Before(s.horizon)) {
			log = l
		}
	}

	if log == nil {
		facts.addGap(node, "the archive has no verified records of this member; use another copy of the archive, or a "+
			"newer --policy")
		return nil
	}

	if log.first.sequence > 1 {
		facts.addGap(node, "records 1 to %d are missing, damaged or not cosigned, and could show a message key; unless they "+
			"expired before the archive was enabled, use a copy that has them, or else an export if the cluster still runs", log.first.sequence-1)
	}
	return log
}

// isFinal reports whether no record can follow those of a log. A shutdown alone does not exclude a later start, whose files
// could have been deleted, so the log must also reach the last checkpoint that the cluster knew at the node's removal.
func (s *archiveScan) isFinal(log *archivedLog) bool {
	signed, stated := s.policy.LastSigned(log.node)
	whole := stated && log.last >= signed && !log.unverifiedTail

	// A forced cluster may have lost the record of a later checkpoint.
	removal, removed := s.history.removed[log.node]
	return log.stopped && whole && removed && !s.history.forcedBetween(log.lastAt, removal)
}

// setCoverage sets the time that all logs reach.
func (s *archiveScan) setCoverage(facts *evidenceFacts) {
	var earliest *LogEnd
	for i, e := range facts.ends {
		open := !e.Final && !e.End.IsZero()
		if open && (earliest == nil || e.End.Before(earliest.End)) {
			earliest = &facts.ends[i]
		}
	}
	if earliest == nil {
		return
	}

	facts.span.To = earliest.End
	facts.covered = &Period{To: earliest.End}
	facts.extend = s.adviseOn(earliest)
	facts.widen = facts.extend
}

// adviseOn returns the next step if the log that ends first does not reach the horizon.
func (s *archiveScan) adviseOn(earliest *LogEnd) string {
	advice := "the archived log of " + earliest.Node + " ends first, and its later records may be lost; "
	if earliest.End.After(s.reads.seconds.From) {
		advice += "if the table did not change afterward, or with a dump from then, pass --last-change " +
			formatTime(earliest.End) + " and a --to that is no later"
	} else {
		advice += "use another copy of the archive, choose a period and a dump from before " + formatTime(earliest.End) +
			", or, if the cluster still runs, use an export that starts later"
	}

	if _, removed := s.history.removed[earliest.Node]; removed {
		advice += ", or a newer --policy if the node was stopped cleanly before its removal"
	}
	return advice
}

// fingerprintsSince returns the latest audit.Attestation.FingerprintsSince of the clusters that served before the horizon.
func (s *archiveScan) fingerprintsSince(logs []*archivedLog) (all *time.Time) {
	for _, log := range logs {
		if !log.first.at.Before(s.horizon) {
			continue
		}

		since, found := s.history.fingerprintsSince[log.cluster]
		if !found {
			return nil
		}
		if all == nil || since.After(*all) {
			all = &since
		}
	}
	return all
}
