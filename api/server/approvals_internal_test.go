package server

import (
	"testing"
	"time"

	"cryptoserve/engine/record/entity"
)

// TestApprovalThatNobodyDecided checks that a pending approval is reported as expired after its deadline, while a
// decided one keeps its state.
func TestApprovalThatNobodyDecided(t *testing.T) {
	end := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		state entity.ApprovalState
		now   time.Time
		want  string
	}{
		{entity.ApprovalPending, end.Add(-time.Second), "pending"},
		{entity.ApprovalPending, end, "expired"},
		{entity.ApprovalExecuted, end.Add(time.Hour), "executed"},
		{entity.ApprovalRejected, end.Add(time.Hour), "rejected"},
	} {
		a := wireApproval(&entity.Approval{State: c.state, ExpiresAt: end.UnixMilli(), DecidedAt: 1000}, c.now)
		if a.State != c.want || a.DecidedAt != "1970-01-01T00:00:01Z" || a.Decisions == nil {
			t.Errorf("%s at %v: %+v", c.state, c.now, a)
		}
	}
}
