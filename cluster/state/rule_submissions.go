package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// recordSubmission starts or settles a submission of a session. At the limit, it evicts the oldest.
func recordSubmission(txn *memdb.Txn, c command.RecordSubmission) command.Outcome {
	s := first[entity.Session](txn, tableSessions, indexID, string(c.Session[:]))
	next := c.Submission
	switch {
	case !next.State.Valid():
		return rejection(fault.Malformed, "the state of the submission is not valid")
	case s == nil:
		return sessionInvalid
	case next.State == entity.SubmissionStarted && s.SubmissionState(next.ID) != "":
		return rejection(fault.Conflict, "the submission has already started")
	}

	list := slices.DeleteFunc(slices.Clone(s.Submissions), func(old entity.Submission) bool { return old.ID == next.ID })
	if next.State != entity.SubmissionReleased {
		list = append(list, next)
	}

	var kept []entity.Submission // nil if empty, as after a snapshot
	kept = append(kept, list[max(0, len(list)-entity.SubmissionsMax):]...)
	return amend(txn, tableSessions, s, func(n *entity.Session) { n.Submissions = kept })
}
