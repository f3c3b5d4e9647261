package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func submission(id byte, state entity.SubmissionState) command.RecordSubmission {
	return command.RecordSubmission{Session: statetest.CodeHash(1, 1), Submission: entity.Submission{ID: [16]byte{id}, State: state}}
}

func TestSubmissionStartsOnce(t *testing.T) {
	db := worldAtProtocol(t, 9)
	start := submission(1, entity.SubmissionStarted)

	mustApply(t, db, start)
	requireRefused(t, db, start, fault.Conflict)

	mustApply(t, db, submission(1, entity.SubmissionReleased), start, submission(1, entity.SubmissionDone))
	requireRefused(t, db, start, fault.Conflict)
	requireRefused(t, db, submission(2, "other"), fault.Malformed)

	start.Session = statetest.CodeHash(7, 7)
	requireRefused(t, db, start, fault.Unauthenticated)
}

func TestSessionKeepsItsLatestSubmissions(t *testing.T) {
	db := worldAtProtocol(t, 9)
	for id := range byte(entity.SubmissionsMax + 1) {
		mustApply(t, db, submission(id, entity.SubmissionDone))
	}

	kept := NewView(db, 0).Session(statetest.CodeHash(1, 1)).Submissions
	if len(kept) != entity.SubmissionsMax || kept[0].ID != [16]byte{1} {
		t.Errorf("the session keeps %d submissions, starting with %x", len(kept), kept[0].ID)
	}
}
