package state

import (
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var (
	keyQuotaReached = rejection(fault.Forbidden, "the application has reached its key quota")
	writeNotGranted = rejection(fault.Forbidden, "the application's grants do not allow the write")
)

// applyForApplication applies an application's command if its credential is still valid and its grants still let it
// write to the target. If the command creates the target context, the context counts against the application's quota.
func applyForApplication(txn *memdb.Txn, g command.GuardedApplication) command.Outcome {
	tenant := first[entity.Tenant](txn, tableTenants, indexID, g.Tenant)
	app := applicationOf(txn, g.Tenant, g.Application)
	tenantEnabled := tenant != nil && tenant.Status == entity.Enabled
	appEnabled := app != nil && app.Status == entity.Enabled
	if !tenantEnabled || !appEnabled || !credentialValid(txn, app, &g.Credential) {
		return rejection(fault.Unauthenticated, "the application's credential is no longer valid")
	}

	inside, err := g.Inner()
	if out := checkVersionQuota(txn, g.Tenant, false, inside); out.Refused != 0 {
		return out
	}

	if target, ok := signingTargetOf(txn, inside); ok {
		return applySigningWrite(txn, app, target, inside)
	}

	if !mayWrite(app, g.Target) || !mayWriteObjects(app, inside) {
		return writeNotGranted
	}
	if err != nil || command.AuthorOf(inside) != "" {
		return rejection(fault.Malformed, "the guarded command is not valid")
	}

	name := g.Target.Context
	_, creates := inside.(command.CreateTransitKey)
	replaces := creates && deletedTransitKey(txn, g.Tenant, name) != nil
	targetIsNew := name != "" && (replaces || first[entity.Context](txn, tableContexts, indexID, g.Tenant, name) == nil)
	if !targetIsNew {
		return apply(txn, inside)
	}

	if !belowKeyQuota(txn, app, name) {
		return keyQuotaReached
	}

	out := apply(txn, inside)
	created := first[entity.Context](txn, tableContexts, indexID, g.Tenant, name)
	if out.Refused == 0 && created != nil && created.Transit != nil {
		transit := *created.Transit
		transit.CreatedBy = app.ID
		replace(txn, tableContexts, created, func(n *entity.Context) { n.Transit = &transit })
	}
	return out
}

// credentialValid is the apply-time counterpart of usecase.CurrentApplication.
func credentialValid(txn *memdb.Txn, app *entity.Application, c *command.Credential) bool {
	view := &View{txn: txn}
	switch {
	case c.OpaqueToken != "":
		tenant := view.Tenant(app.Tenant)
		token := tenant.OpaqueToken(app.ID, c.OpaqueToken)
		return token != nil && !token.Orphaned(tenant)
	case c.Binding != "":
		binding := first[entity.WorkloadBinding](txn, tableBindings, indexID, app.Tenant, c.Binding)
		if binding == nil || binding.Application != app.ID {
			return false
		}

		issuer := issuerOf(txn, app.Tenant, binding.Issuer)
		return issuer != nil && issuer.Trusts(c.IssuerKey)
	case c.ClientKey != "":
		return app.ClientKey(c.ClientKey) != nil && !view.AccessRevoked(c.Token, c.Family)
	case c.Certificate:
		return c.KeyID == app.KeyID && (!app.OnlyOwnSigningKey() || !view.Cluster().Since6())
	default:
		issuedAfterRevocation := app.NotBefore == 0 || c.IssuedAt > app.NotBefore/1000
		return c.KeyID == app.KeyID && issuedAfterRevocation && !view.AccessRevoked(c.Token, c.Family)
	}
}

// manages compares only the prefix, as protocol version 4 does. The proposer also applies the exception in g.Covers.
func manages(g entity.PrefixGrant, name string) bool {
	return g.Manage && strings.HasPrefix(name, g.Prefix)
}

func mayWrite(app *entity.Application, t entity.Target) bool {
	if t.Context != "" {
		return slices.ContainsFunc(app.PrefixGrants, func(g entity.PrefixGrant) bool { return manages(g, t.Context) })
	}

	_, write := app.SecretAccess(t.Store, t.Path)
	return write
}

// minAsideQuota is how many of an application's deleted keys may be set aside, unless its grant allows more keys.
const minAsideQuota = 1000

// belowKeyQuota reports whether one of the application's prefix grants lets it create another context with this name.
func belowKeyQuota(txn *memdb.Txn, app *entity.Application, name string) bool {
	var freed, aside int
	if old := deletedTransitKey(txn, app.Tenant, name); old != nil {
		aside = countKeys(txn, tableContexts, indexOwner, "", app.ID+asideSuffix, app.Tenant)
		if old.Transit.CreatedBy == app.ID {
			freed = 1
		}
	}

	return slices.ContainsFunc(app.PrefixGrants, func(g entity.PrefixGrant) bool {
		belowAsideQuota := int64(aside) < max(int64(g.MaxKeys), minAsideQuota)
		if !manages(g, name) || !belowAsideQuota {
			return false
		}

		owned := countKeys(txn, tableContexts, indexOwner, g.Prefix, app.ID, app.Tenant) - freed
		return int64(owned) < int64(g.MaxKeys)
	})
}
