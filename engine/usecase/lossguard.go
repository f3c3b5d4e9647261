package usecase

import (
	"context"
	"reflect"
	"slices"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/diff"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/redact"
)

// This file is the loss guard. It stops a step while there is evidence that the step loses data, unless the caller forces
// it. The checks belong to commands and run in Commit, so they apply whichever route, protocol or approval leads there.

const (
	// CauseLossRisk is the audit cause of a request that the loss guard stopped.
	CauseLossRisk fault.Cause = "loss-risk"
	// CauseForced is the audit cause of a forced request.
	CauseForced = "forced"
)

// lossCheck returns the risks of a command. It changes nothing, because previews run it too.
type lossCheck func(ctx context.Context, c *Call, cmd command.Command) loss.Risks

// GuardLoss adds a check for the commands of type C. If the check cannot get its evidence, it must return that as a risk.
// Call GuardLoss before the engine serves requests.
func GuardLoss[C command.Command](b *Base, check func(ctx context.Context, c *Call, cmd C) loss.Risks) {
	kind := reflect.TypeFor[C]()
	b.lossChecks[kind] = append(b.lossChecks[kind], func(ctx context.Context, c *Call, cmd command.Command) loss.Risks {
		return check(ctx, c, cmd.(C))
	})
}

// Risks runs the checks of a command that is not wrapped. Previews call it, and so do periodic tasks, which wait instead
// of failing.
func (b *Base) Risks(ctx context.Context, c *Call, cmd command.Command) (risks loss.Risks) {
	for _, check := range b.lossChecks[reflect.TypeOf(cmd)] {
		risks = append(risks, check(ctx, c, cmd)...)
	}
	return risks
}

// RejectRisks returns a conflict if there are risks, unless the call is forced. Commit does this for every command. Call it
// directly only for a step that is not one command, or to fail before expensive work.
func (c *Call) RejectRisks(risks loss.Risks) error {
	if len(risks) == 0 {
		return nil
	}
	if c.Force {
		c.auditOverride(risks)
		return nil
	}

	detail := "nothing was changed, because " + risks.Reason() + ": " + risks.String()
	if c.Subject != nil && c.Subject.Kind == rbac.KindUser {
		detail += "; to accept the " + risks.Stake() + `, force the request (--force, or the field "force")`
	}
	return fault.Wrap(fault.Conflict, "engine.guard", detail, CauseLossRisk)
}

// auditOverride adds the evidence that forcing overrode to the call's audit record.
func (c *Call) auditOverride(risks loss.Risks) {
	override := diff.Change{
		Change: audit.Change{Object: "guard", Field: "overridden", New: redact.Text(risks.String())},
		Tenant: c.Tenant(),
	}

	e := c.effectsSoFar()
	if !slices.Contains(e.changes, override) { // a command can be checked more than once
		e.changes = append(e.changes, override)
	}
}

// guardLoss applies the loss guard to the step that a command performs, requests or approves.
func (b *Base) guardLoss(ctx context.Context, c *Call, cmd command.Command) error {
	step, err := command.Unwrap(cmd)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.guard", "", err)
	}

	if decision, ok := step.(command.DecideApproval); ok {
		return b.guardApproval(ctx, c, decision)
	}
	return c.RejectRisks(b.Risks(ctx, c, step))
}

// guardApproval checks a requested step again when it is approved, because evidence may have appeared since the request.
// Only the requester can force the step.
func (b *Base) guardApproval(ctx context.Context, c *Call, d command.DecideApproval) error {
	request := b.Store.View().Tenant(d.Tenant).Approval(d.ID)
	if request == nil || request.State != entity.ApprovalPending || !d.Decision.Approve {
		return nil
	}

	step, err := command.Decode(request.Command)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.guard", "", err)
	}

	risks := b.Risks(ctx, c, step)
	switch {
	case len(risks) == 0:
		return nil
	case request.Forced():
		c.auditOverride(risks)
		return nil
	default:
		return fault.Wrap(fault.Conflict, "engine.guard", "the request was not approved, because data could be lost: "+
			risks.String()+"; to accept the loss, reject this request and have the requester force a new one", CauseLossRisk)
	}
}
