package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// This file applies the commands of 'cryptoserve apply'. Unless forced, they restore nothing that was withdrawn in another
// way, and what they withdraw themselves gets no mark. The manifest planner predicts these decisions, but only the state
// machine sees a concurrent revocation.

var withdrawnOutsideManifest = rejection(fault.Conflict,
	"the change would restore access that was withdrawn outside 'apply'; remove it from the manifest, or use --force")

// manifestWrite applies one command of a manifest.
type manifestWrite struct {
	txn     *memdb.Txn
	command command.Command
	forced  bool
}

// applyFrom is like apply for a user's command of the given origin.
func applyFrom(txn *memdb.Txn, origin command.Origin, c command.Command) command.Outcome {
	if origin == 0 || !since9(txn) {
		return apply(txn, c)
	}

	w := manifestWrite{txn: txn, command: c, forced: origin == command.FromForcedManifest}
	switch c := c.(type) {
	case command.CreateApplication:
		return w.createApplication(&c.Application)
	case command.CreateContext:
		return w.unless(w.deleted(c.Context.Tenant, c.Context.Name, entity.DeletedContext, entity.DeletedClientObject))
	case command.CreateKey:
		return w.unless(w.deleted(c.NamedKey.Tenant, c.NamedKey.Name, entity.DeletedKey, entity.DeletedClientObject))
	case command.CreateIssuer:
		return w.createIssuer(&c.Issuer)
	case command.SetIssuerKeys:
		return w.setIssuerKeys(c)

	case command.SetApplicationStatus:
		return setStatusFrom(w, tableApplications, c.Status == entity.Enabled,
			func() *entity.Application { return applicationOf(txn, c.Tenant, c.Application) },
			func(a *entity.Application) (bool, *bool) { return a.Status == entity.Enabled, &a.DisabledByManifest })
	case command.SetContextStatus:
		return setStatusFrom(w, tableContexts, c.Status == entity.Enabled,
			func() *entity.Context { return first[entity.Context](txn, tableContexts, indexID, c.Tenant, c.Name) },
			func(r *entity.Context) (bool, *bool) { return r.Status == entity.Enabled, &r.DisabledByManifest })
	case command.SetKeyDisabled:
		return setStatusFrom(w, tableNamedKeys, !c.Disabled,
			func() *keys.NamedKey { return first[keys.NamedKey](txn, tableNamedKeys, indexID, c.Tenant, c.Name) },
			func(k *keys.NamedKey) (bool, *bool) { return !k.Disabled, &k.DisabledByManifest })

	case command.ChangeApplication:
		return w.changeGrants(c)
	case command.AddClientKey:
		return w.changeEntitlements(c.Tenant, c.Application, []entity.Entitlement{entity.ClientKeyEntitlement(c.Key.ID)}, nil)
	case command.CreateBinding:
		return w.changeEntitlements(c.Binding.Tenant, c.Binding.Application, bindingEntitlements(txn, &c.Binding), nil)
	case command.DeleteBinding:
		if b := first[entity.WorkloadBinding](txn, tableBindings, indexID, c.Tenant, c.Binding); b != nil {
			return w.changeEntitlements(b.Tenant, b.Application, nil, bindingEntitlements(txn, b))
		}
	}
	return apply(txn, c)
}

// unless applies the command, unless it revives access and is not forced.
func (w manifestWrite) unless(revives bool) command.Outcome {
	if revives && !w.forced {
		return withdrawnOutsideManifest
	}
	return apply(w.txn, w.command)
}

func (w manifestWrite) deleted(tenant, name string, kinds ...entity.DeletedKind) bool {
	return slices.ContainsFunc(kinds, func(kind entity.DeletedKind) bool {
		return markedDeleted(w.txn, tenant, entity.DeletedName(kind, name))
	})
}

func (w manifestWrite) createApplication(a *entity.Application) command.Outcome {
	out := w.unless(markedDeleted(w.txn, a.Tenant, deletedApplicationName(a)))
	if out.Refused == 0 {
		w.setMark(a.Tenant, a.ID, entity.Withdrawals{})
	}
	return out
}

func (w manifestWrite) createIssuer(i *entity.WorkloadIssuer) command.Outcome {
	out := w.unless(w.deleted(i.Tenant, i.Name, entity.DeletedIssuer))
	if out.Refused == 0 {
		amend(w.txn, tableIssuers, issuerOf(w.txn, i.Tenant, i.ID), func(n *entity.WorkloadIssuer) { n.Withdrawn = nil })
	}
	return out
}

func (w manifestWrite) setIssuerKeys(c command.SetIssuerKeys) command.Outcome {
	before := issuerOf(w.txn, c.Tenant, c.Issuer)
	if before == nil {
		return issuerNotFound
	}

	next := entity.WorkloadIssuer{Keys: c.Keys}
	out := w.unless(before.KeysRevoked || next.TrustsAny(before.Withdrawn))
	if out.Refused != 0 {
		return out
	}

	named := slices.DeleteFunc(slices.Clone(before.Withdrawn), func(id string) bool { return id == entity.AllTrustWithdrawn })
	amend(w.txn, tableIssuers, issuerOf(w.txn, c.Tenant, c.Issuer), func(n *entity.WorkloadIssuer) {
		n.Withdrawn = n.Untrusted(named)
	})
	return out
}

// setStatusFrom enables or disables the record that "read" returns. "status" returns whether a record is enabled, and its
// field DisabledByManifest.
func setStatusFrom[R any](w manifestWrite, table string, enable bool, read func() *R, status func(*R) (bool, *bool)) command.Outcome {
	before := read()
	if before == nil {
		return apply(w.txn, w.command)
	}

	enabled, byManifest := status(before)
	disabledOutside := !enabled && !*byManifest
	out := w.unless(enable && disabledOutside)
	if out.Refused != 0 || enable || disabledOutside {
		return out
	}

	amend(w.txn, table, read(), func(n *R) {
		_, byManifest := status(n)
		*byManifest = true
	})
	return out
}

func (w manifestWrite) changeGrants(c command.ChangeApplication) command.Outcome {
	a := applicationOf(w.txn, c.Tenant, c.Application)
	if a == nil {
		return applicationNotFound
	}

	next := *a
	next.Grants = c.Grants
	if c.Patterns != nil {
		next.SetPatternGrants(*c.Patterns)
	}

	before := entitlementsOf(w.txn, a)
	after := entitlementsOf(w.txn, &next)
	return w.changeEntitlements(c.Tenant, c.Application, entity.Uncovered(after, before), entity.Uncovered(before, after))
}

// changeEntitlements applies a command that adds and removes the given entitlements of an application.
func (w manifestWrite) changeEntitlements(tenant, id string, added, removed []entity.Entitlement) command.Outcome {
	a := applicationOf(w.txn, tenant, id)
	if a == nil {
		return apply(w.txn, w.command)
	}

	mark := a.Withdrawals()
	revived := slices.DeleteFunc(added, func(e entity.Entitlement) bool { return !mark.Blocks(e) })

	out := w.unless(len(revived) > 0)
	if out.Refused == 0 {
		w.setMark(tenant, id, mark.Forcing(revived).Pruning(removed))
	}
	return out
}

// setMark replaces the mark that the command has left on an application, as if it came from outside a manifest.
func (w manifestWrite) setMark(tenant, id string, mark entity.Withdrawals) {
	amend(w.txn, tableApplications, applicationOf(w.txn, tenant, id), func(n *entity.Application) { n.SetWithdrawals(mark) })
}
