package usecase

import (
	"context"
	"errors"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// ApplicationWrite describes a write on behalf of an application.
type ApplicationWrite struct {
	Action rbac.Action
	Target entity.Target
	// Build returns the command, or nil if the state is already as requested. It runs after authorization.
	Build func(*entity.Application, TenantView) (command.Command, error)
	// Rebuild is for commands that depend on the target's current state, such as a rotation. This node then runs one
	// such write per target at a time, and calls Build again after a conflict with a write on another node. Build must
	// return an error for a conflict that a retry cannot resolve.
	Rebuild bool
}

var errTargetBusy = fault.New(fault.Unavailable, "engine.change",
	"other writes to this key or secret are in progress; retry when they have finished")

// ChangeAsApplication authorizes an application's write, builds its command and commits it. The state machine checks the
// credential, the grant and the key quota again at apply time. The audit records never use the audit disk space that is
// reserved for administrators.
func (b *Base) ChangeAsApplication(ctx context.Context, c *Call, r *audit.Record, w ApplicationWrite) error {
	if err := b.BarrierOnce(ctx, c); err != nil {
		return b.Finish(c, r, err)
	}
	if w.Rebuild {
		// Authorize first, so that an unauthorized caller cannot hold the lock.
		if _, _, err := b.AuthorizeApplication(c, w.Action, w.Target); err != nil {
			return b.Finish(c, r, err)
		}
		done, ok := b.rotations.Lock(ctx, c.Tenant()+" "+w.Target.Context+" "+w.Target.Store+"/"+w.Target.Path, b.Timeout(rotationWait))
		if !ok {
			return b.Finish(c, r, errTargetBusy)
		}
		defer done()
		c.lease = 0 // the lease may have expired during the wait
	}
	cmd, err := b.buildForApplication(c, &w)
	if err != nil || cmd == nil {
		return b.Finish(c, r, err)
	}
	if err := b.RecordStart(c, r); err != nil {
		return err
	}
	err = b.Commit(ctx, c, cmd)
	outdated := func() bool {
		raced := w.Rebuild && lostRace(err)
		return raced || errors.Is(err, ErrNumbersSkipped)
	}
	for rebuilt := 0; rebuilt < maxRebuilds && outdated(); rebuilt++ {
		if cmd, err = b.buildForApplication(c, &w); err != nil || cmd == nil {
			break
		}
		err = b.Commit(ctx, c, cmd)
	}
	return b.Finish(c, r, err)
}

// lostRace reports whether a write failed with a conflict that building its command again may resolve.
func lostRace(err error) bool {
	cause := fault.CauseOf(err)
	lasting := cause == command.CauseQuota || cause == command.CauseNameTaken || cause == CauseLossRisk
	return fault.Of(err) == fault.Conflict && !lasting
}

// buildForApplication authorizes a write and returns its guarded command, or nil if there is nothing to write.
func (b *Base) buildForApplication(c *Call, w *ApplicationWrite) (command.Command, error) {
	app, tenant, err := b.AuthorizeApplication(c, w.Action, w.Target)
	if err != nil {
		return nil, err
	}
	cmd, err := w.Build(app, tenant)
	if err != nil || cmd == nil {
		return nil, err
	}
	if err := b.CheckImplicit(implicitNames(tenant, cmd)...); err != nil {
		return nil, err
	}
	if err := b.CheckVersionQuota(c.Subject, command.AddedVersions(cmd)); err != nil {
		return nil, err
	}
	encoded, err := command.Encode(cmd)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.change", "", err)
	}
	return command.GuardedApplication{
		Tenant: app.Tenant, Application: app.ID, Credential: credentialOf(c.Subject), Target: w.Target, Command: encoded,
	}, nil
}

// credentialOf returns the facts about an application's credential that CurrentApplication checks.
func credentialOf(s *rbac.Subject) command.Credential {
	switch {
	case s.Opaque:
		return command.Credential{OpaqueToken: s.Credential}
	case s.Workload != nil:
		return command.Credential{Binding: s.Credential, IssuerKey: s.Workload.StaticKey}
	case s.ByClientKey:
		return command.Credential{ClientKey: s.Credential, Token: s.Token, Family: s.Family}
	case s.ByCertificate:
		return command.Credential{KeyID: s.Credential, Certificate: true}
	default:
		return command.Credential{KeyID: s.Credential, IssuedAt: s.IssuedAt, Token: s.Token, Family: s.Family}
	}
}
