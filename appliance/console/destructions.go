package console

import (
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// destructionFields is the form of a destruction. Forcing also repeats one that is already scheduled.
func destructionFields(*request, string) ([]field, error) {
	force := forceField("it is still in use")
	force.Help = "Nothing then delays the erasure. A destruction that is already scheduled gets its original date back."
	return []field{reasonField(true), force}, nil
}

// orApproval replaces the outcome of a completed operation if the operation only awaits approval.
func (o outcome) orApproval(approval *wire.Approval) outcome {
	if approval != nil {
		return outcome{approval: approval}
	}
	return o
}

// withWarnings shows the warnings of a successful operation. It ignores empty ones.
func (o outcome) withWarnings(warnings ...string) outcome {
	warnings = slices.DeleteFunc(slices.Clone(warnings), func(warning string) bool { return warning == "" })
	if len(warnings) == 0 {
		return o
	}
	return o.showing(section{Alerts: []alert{{Level: "warn", Lines: warnings}}})
}

// scheduledDestruction reports a destruction that can still be canceled. The date is empty if it could not be read.
func scheduledDestruction(what, date string) outcome {
	if date == "" {
		return notDone("%s is scheduled for destruction.", what)
	}
	return notDone("%s is scheduled for destruction on %s. You can cancel until then.", what, timeCell(date).Text)
}

// addDestructionRequests flags the pending requests to destroy a key version on its page.
func addDestructionRequests(v *request, p *page, keyID string) error {
	if !v.can(rbac.ListApprovals) {
		return nil
	}

	for a, err := range v.api.AllApprovals(v.ctx, nil) {
		if err != nil {
			return err
		}

		destroysVersion := a.Act == string(rbac.DestroyVersion) && strings.TrimSuffix(a.Resource, entity.ForcedMark) == keyID
		if destroysVersion && a.State == "pending" {
			p.Sections[0].Alerts = append(p.Sections[0].Alerts, alert{
				Level: "warn", Lines: []string{"A request to destroy this key version awaits approval."},
				Buttons: []link{{Text: "View request", URL: approvalURL(a.ID)}},
			})
		}
	}
	return nil
}
