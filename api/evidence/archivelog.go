package evidence

import (
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// recordMark is the position and time of a record.
type recordMark struct {
	sequence uint64
	at       time.Time
}

// archivedLog describes the verified records of one log in an archive.
type archivedLog struct {
	cluster, node string

	first recordMark
	// holeFrom and holeTo are the last range of records that is missing between verified ones, or 0.
	holeFrom, holeTo uint64

	last     uint64 // 0 if no record is verified
	lastAt   time.Time
	signedAt time.Time // of the last record; zero if no cosigner dated it

	stopped bool // the last records are those of a clean shutdown

	passedAt    time.Time // the signing time of the first file that reached the horizon, or zero
	skippedAt   time.Time // the latest time of a record that was ignored for following the horizon, or zero
	steppedBack bool      // a record with an earlier time followed that one

	unverifiedTail bool
	damage         []string
}

func (l *archivedLog) add(line *audit.Line, at time.Time) {
	if l.last == 0 {
		l.first = recordMark{line.Sequence, at}
	} else if line.Sequence != l.last+1 {
		l.holeFrom = l.last + 1
		l.holeTo = line.Sequence - 1
	}

	l.last = line.Sequence
	l.lastAt = at

	if string(line.Action) != string(rbac.TallyAudit) {
		l.stopped = string(line.Action) == string(rbac.HeartbeatAudit) && string(line.Cause) == audit.HeartbeatStop
	}
}

// end returns the time before which no record can follow the verified ones.
func (l *archivedLog) end() time.Time {
	end := l.lastAt.Truncate(time.Second)
	if !l.signedAt.IsZero() && l.signedAt.Before(end) { // the cosigners' clocks limit how far one node can postdate
		end = l.signedAt
	}
	return end.Add(-reorderLimit).UTC()
}

// followsHorizon reports whether the file that is being read was written after the horizon, whatever the node's clock says.
// It needs a newer checkpoint than the file that reached the horizon, because one checkpoint can cover a backlog of files.
func (l *archivedLog) followsHorizon() bool {
	return !l.passedAt.IsZero() && l.signedAt.After(l.passedAt)
}
