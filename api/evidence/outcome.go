package evidence

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// OutcomeOf classifies a record.
func OutcomeOf(r *wire.AuditRecord) audit.Outcome { return audit.Classify(r.Action, r.Result, r.Cause) }

// DescribeOutcome returns the outcome of a record and the text that listings show for it. Unlike OutcomeOf, it takes
// the record's batch items and values into account.
func DescribeOutcome(r *wire.AuditRecord) (audit.Outcome, string) {
	outcome := OutcomeOf(r)
	action := rbac.Action(r.Action)
	decides := action == rbac.DecideApproval || action == rbac.RejectClusterRequest
	operation, _, _ := strings.Cut(r.Cause, ",")

	switch {
	case r.FailedItems() > 0:
		return audit.Outcome(audit.Denied.String()), fmt.Sprintf("%d of %d items failed", r.FailedItems(), len(r.Items))
	case r.Code != "":
		return outcome, string(outcome) + ": " + r.Code
	case outcome == audit.OutcomeApproved && slices.ContainsFunc(r.Changes, failsApproval):
		return audit.Outcome(audit.Failed.String()), "failed: approved " + operation
	case decides && operation != "":
		return outcome, string(outcome) + ": " + operation
	default:
		return outcome, string(outcome)
	}
}

func failsApproval(c wire.AuditChange) bool {
	return c.Object == "approval" && c.Field == "state" && c.New == "failed"
}
