package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// Period is the time interval [From, To). A zero From is the start of the logs.
type Period struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to"`
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// describePeriod formats a period. The last argument stands for an open end.
func describePeriod(from, to time.Time, end string) string {
	start := "the beginning"
	if !from.IsZero() {
		start = formatTime(from)
	}
	if !to.IsZero() {
		end = formatTime(to)
	}
	return fmt.Sprintf("from %s to %s", start, end)
}

// Coverage returns lines that state the requested period, the period that the signed logs cover, the time of their
// signatures, and whose records the export contains.
func (r *Report) Coverage() string {
	var b strings.Builder
	fmt.Fprintf(&b, "requested: %s\n", describePeriod(r.Manifest.From, r.Manifest.To, "the time of the export"))
	if r.Covered != nil {
		fmt.Fprintf(&b, "covered:   %s\n", describePeriod(r.Covered.From, r.Covered.To, ""))
	} else {
		b.WriteString("covered:   no period is proven for all logs\n")
	}
	if r.SignedAt.IsZero() {
		b.WriteString("signed at: unknown, no cosignature satisfies the trust policy; times are those of the records\n")
	} else {
		fmt.Fprintf(&b, "signed at: %s\n", formatTime(r.SignedAt))
	}
	switch s := r.Scope; {
	case s == nil:
	case s.Tenant == audit.NoTenant:
		b.WriteString("scope:     appliance-level records only\n")
	case s.Appliance:
		fmt.Fprintf(&b, "scope:     tenant %s (%s) and appliance-level records\n", s.TenantName, s.Tenant)
	default:
		fmt.Fprintf(&b, "scope:     tenant %s (%s)\n", s.TenantName, s.Tenant)
	}
	return b.String()
}

// checkEnds checks that no record of the period is missing at either end of the log, and sets c.actual.Covered.
func (c *logVerifier) checkEnds() {
	switch {
	case c.actual.First == 0:
		c.addFinding(c.declared.First, 0, linePosition{file: c.declared.Node}, "the exported log contains no records")
		return
	case c.actual.First > c.declared.First:
		c.addFinding(c.declared.First, 0, linePosition{}, fmt.Sprintf("the exported log starts at record %d; the "+
			"earlier records are missing", c.actual.First))
		return
	case c.actual.Last < c.declared.Last, c.extent != nil && c.actual.Last < c.extent.Last:
		c.addFinding(c.actual.Last+1, 0, c.lines.position, "the exported log is truncated before this record")
		return
	case c.tree == nil:
		return // reported by openTree or readPolicy
	}
	from, known := c.checkStart()
	to := c.checkEnd()
	if c.trusted == nil || !known || !from.Before(to) {
		return
	}
	// An attestation vouches for the time after the last record, so the checkpoint of an idle log may be older.
	vouched := to
	if c.extent != nil {
		vouched = cmp.Or(c.last.time(), c.trusted.SignedAt, to)
	}
	if err := c.trusted.Covers(from, slices.MinFunc([]time.Time{vouched, to}, time.Time.Compare)); err != nil {
		c.report.addError(c.declared.file(checkpointName), err)
		return
	}
	c.actual.Covered = Period{from, to}
}

// checkStart returns the time from which no record is missing, or false if there is no such time.
func (c *logVerifier) checkStart() (time.Time, bool) {
	node, from, first := c.declared.Node, c.report.Manifest.From, c.first.time()
	switch {
	case c.actual.First < c.tree.first:
		c.addUnproven("%s: the signed checkpoint starts at record %d, so the earlier records are verified only by "+
			"the hash chain", node, c.tree.first)
		return time.Time{}, false
	case c.actual.First == 1:
		return from, true
	case c.extent != nil && !c.extent.Expired && c.actual.First < c.extent.First:
		return from, true
	case c.extent != nil && c.actual.First > c.extent.First:
		c.addUnproven("%s: the period starts at record %d, but the export starts at record %d", node, c.extent.First, c.actual.First)
	case c.first.sequence == c.actual.First && first.Before(from):
		return from, true
	case c.removedByRetention:
		c.addUnproven("%s: the records up to %d are not in the export; a later audit record states that a "+
			"retention rule removed them; choose a later start", node, c.actual.First-1)
	case c.first.sequence != c.actual.First && c.extent == nil:
		c.addUnproven("%s: the timestamp of record %d is withheld, so earlier records in the period could be missing", node, c.actual.First)
	default:
		c.addUnproven("%s: the records up to %d are not in the export and could belong to the period; run "+
			"'cryptoserved audit verify DIR' on the node to see whether they were removed", node, c.actual.First-1)
	}
	return slices.MaxFunc([]time.Time{from, first}, time.Time.Compare), !first.IsZero()
}

// checkEnd returns the time up to which no record is missing, or zero if there is no such time.
func (c *logVerifier) checkEnd() time.Time {
	node, to, signed := c.declared.Node, c.report.Manifest.To, c.tree.lastSequence()
	until, lastIsVisible := c.last.time(), c.last.sequence == c.actual.Last
	switch {
	case c.actual.Last > signed:
		c.addUnproven("%s: the signed checkpoint ends at record %d, so the later records, up to %d, are verified "+
			"only by the hash chain", node, signed, c.actual.Last)
	case c.actual.Last < signed && (to.IsZero() || lastIsVisible && until.Before(to)):
		c.addFinding(c.actual.Last+1, 0, c.lines.position, fmt.Sprintf("the exported log is truncated before this "+
			"record; the checkpoint covers records up to %d", signed))
	case c.extent != nil:
		return c.attested.until
	case !to.IsZero() && lastIsVisible && !until.Before(to):
		return to
	case c.actual.Last == signed:
		until = slices.MaxFunc([]time.Time{until, c.actual.SignedAt}, time.Time.Compare)
		if until.Before(to) || !until.After(c.report.Manifest.From) {
			c.addUnproven("%s: the log is signed only up to %s, before the period ended; export it again",
				node, formatTime(until))
		}
	default:
		c.addUnproven("%s: the timestamp of record %d is withheld, so later records in the period could be missing", node, c.actual.Last)
	}
	if !to.IsZero() && until.After(to) {
		return to
	}
	return until
}

// recordTime is the timestamp of a record, which is parsed only when it is needed.
type recordTime struct {
	sequence uint64 // 0 if there is no record
	text     []byte
}

func (r *recordTime) set(line *audit.Line) {
	r.sequence, r.text = line.Sequence, append(r.text[:0], line.Time...)
}

func (r *recordTime) time() time.Time {
	at, _ := time.Parse(time.RFC3339Nano, string(r.text)) // zero if there is no record
	return at
}

// checkPeriod checks that the export has the log of every node of the period, and sets r.Covered to the period that
// all logs cover. The cluster is that of the exported checkpoints.
func (r *Report) checkPeriod(a attested, policy *checkpoint.Policy, cluster string) {
	m := r.Manifest
	covered := Period{From: m.From, To: a.until}
	whole := len(m.Missing) == 0 && (a.Attestation == nil || len(a.Gaps) == 0)
	present := map[string]bool{}
	for _, l := range r.Logs {
		present[l.Node], whole = true, whole && !l.Covered.To.IsZero()
		if l.Covered.From.After(covered.From) {
			covered.From = l.Covered.From
		}
		if covered.To.IsZero() || l.Covered.To.Before(covered.To) {
			covered.To = l.Covered.To
		}
		if a.Attestation == nil && !l.SignedAt.IsZero() && (r.SignedAt.IsZero() || l.SignedAt.Before(r.SignedAt)) {
			r.SignedAt = l.SignedAt
		}
	}
	for _, gone := range m.Missing {
		present[gone.Node] = true
		r.addUnproven("%s: the log is not in the export: %s", gone.Node, gone.Reason)
	}
	absent := func(node, why string) {
		if e := a.extent(node); !present[node] && (e == nil || e.First > 0) {
			present[node], whole = true, false
			r.addUnproven("%s: %s", node, why)
		}
	}
	if a.Attestation != nil {
		for _, l := range a.Logs {
			absent(l.Node, "the appliance attested this node's log, but the export has none of its records")
		}
	}
	for _, l := range m.Logs {
		absent(l.Node, "the export has no records for this period, and no attestation that the node wrote none")
	}
	if policy != nil { // one compromised node could attest a list without the others
		to := cmp.Or(m.To, covered.To)
		members := policy.Members(cluster, m.From, to)
		for _, node := range members {
			absent(node, "the trust policy lists this node, but the export has no log for it; either the node "+
				"left the cluster or its log was removed from the export")
		}

		ofAllClusters := policy.Members(cluster, cmp.Or(m.From, time.Unix(0, 0)), to)
		r.predecessors = slices.DeleteFunc(ofAllClusters, func(node string) bool { return slices.Contains(members, node) })
	}
	if whole && covered.From.Before(covered.To) && len(r.Findings) == 0 {
		r.Covered = &covered
	} else if len(r.Findings)+len(r.Unproven) == 0 {
		r.addUnproven("the signed logs cover no part of the period")
	}
}
