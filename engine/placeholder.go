package engine

import (
	"context"
	"slices"

	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// placeholderBits is the minimum strength of a placeholder. It admits every algorithm, because 'cryptoserve apply' of
// release 1.2 keeps the minimum when it sets a manifest's algorithm. Requests can still use only the context's own.
const placeholderBits = 128

// CreateTenant creates a tenant with a placeholder context named "default", and invites its first owner. A failure to
// create the context is logged and audited but not returned, because the caller would lose the invitation.
func (e *Engine) CreateTenant(
	ctx context.Context, c *usecase.Call, name string, invite iam.OwnerInvitation,
) (*directory.Tenant, *directory.Invitation, error) {
	tenant, invitation, err := e.Manager.CreateTenant(ctx, c, name, invite)
	if err != nil || !e.store.View().Cluster().Since5() {
		return tenant, invitation, err
	}
	spec := DefaultContexts()[0]
	spec.MinimumBits, spec.placeholder = placeholderBits, true
	if _, err := e.CreateContext(ctx, e.ApplianceCall(c.RequestID, tenant.ID), spec); err != nil {
		e.log.Warn("new tenant has no default context; its owner can run 'cryptoserve context create default "+
			"--self-service'", "tenant", tenant.ID, "error", err)
	}
	return tenant, invitation, nil
}

// replaceable reports whether c, which may be nil, is a placeholder that its tenant has not started to use. Prefix
// grants do not count, because they would also cover a new context.
func replaceable(tenant usecase.TenantView, c *directory.Context) bool {
	byName := func(a *directory.Application) bool {
		_, ok := a.Grant(c.Name)
		return ok
	}
	return c != nil && c.Placeholder && c.Status == directory.Enabled && !slices.ContainsFunc(tenant.ContextGrantees(c.Name), byName)
}

// replacePlaceholder returns the command that gives a placeholder the settings of record, and completes record. The
// placeholder's key versions remain, because they may have encrypted data under a grant that was revoked since.
func (e *Engine) replacePlaceholder(ctx context.Context, old ContextInfo, record *directory.Context) (command.Command, error) {
	before, active := old.Record, old.Version
	record.Revision, record.CreatedAt, record.MinimumVersion = before.Revision+1, before.CreatedAt, before.MinimumVersion
	record.ActiveKey, record.Versions = before.ActiveKey, before.Versions
	if record.Algorithm == before.Algorithm && record.Format == before.Format && record.Derivation == before.Derivation &&
		active != nil && active.State == keys.Active && active.MasterKey() == e.hsm.Generation(record.Tenant) {
		return command.ChangeContext{Context: *record}, nil
	}
	v, err := e.newVersion(ctx, record, before.NextVersion())
	if err != nil {
		return nil, err
	}
	record.ActiveKey, record.Versions = v.ID, v.Number
	return command.ChangeContext{Context: *record, Version: v}, nil
}
