package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// An application's creator cannot undo restrictions that an administrator imposed.

var (
	disabledByAdmin = rejection(fault.Forbidden, "an administrator disabled the application, or took a right of it away: ask an administrator")
	revokedByAdmin  = rejection(fault.Forbidden, "an administrator took this use of a context away from the application: ask an administrator")
)

// checkAdminRestrictions rejects a command from a non-administrator that would undo an administrator's restriction on
// an application.
func checkAdminRestrictions(txn *memdb.Txn, u *entity.User, c command.Command) command.Outcome {
	if u.Administers() {
		return accepted
	}

	switch c := c.(type) {
	case command.SetApplicationStatus:
		a := applicationOf(txn, c.Tenant, c.Application)
		if a != nil && a.DisabledByAdmin && c.Status == entity.Enabled {
			return disabledByAdmin
		}
	case command.CreateApplication:
		return checkSelfService(txn, u.Tenant, nil, c.Application.Grants)
	case command.DeleteApplication: // the creator could otherwise recreate it without the restrictions
		a := applicationOf(txn, c.Tenant, c.Application)
		restricted := a != nil && (a.DisabledByAdmin || len(a.RevokedByAdmin) > 0)
		if restricted {
			return disabledByAdmin
		}
	case command.ChangeApplication:
		a := applicationOf(txn, c.Tenant, c.Application)
		if a == nil {
			return accepted
		}

		for _, g := range c.Grants {
			old, _ := a.Grant(g.Context)
			taken, _ := grantIn(a.RevokedByAdmin, g.Context)
			regainsEncrypt := taken.Encrypt && g.Encrypt && !old.Encrypt
			regainsDecrypt := taken.Decrypt && g.Decrypt && !old.Decrypt
			if regainsEncrypt || regainsDecrypt {
				return revokedByAdmin
			}
		}

		return checkSelfService(txn, u.Tenant, a.Grants, c.Grants)
	}
	return accepted
}

// checkSelfService rejects a wider grant for a context whose self-service was turned off after the grant was authorized.
func checkSelfService(txn *memdb.Txn, tenant string, before, after []entity.Grant) command.Outcome {
	if !since5(txn) {
		return accepted
	}

	for _, g := range after {
		old, _ := grantIn(before, g.Context)
		gainsEncrypt := g.Encrypt && !old.Encrypt
		gainsDecrypt := g.Decrypt && !old.Decrypt

		c := first[entity.Context](txn, tableContexts, indexID, tenant, g.Context)
		if c != nil && !c.SelfService && (gainsEncrypt || gainsDecrypt) {
			return rejection(fault.Forbidden, "the context is no longer self-service")
		}
	}
	return accepted
}

func grantIn(list []entity.Grant, context string) (entity.Grant, bool) {
	i := slices.IndexFunc(list, func(g entity.Grant) bool { return g.Context == context })
	if i < 0 {
		return entity.Grant{}, false
	}
	return list[i], true
}

// recordAdminRestriction records on the application the restrictions that an administrator's command imposed or lifted.
func recordAdminRestriction(txn *memdb.Txn, u *entity.User, c command.Command) {
	if !u.Administers() {
		return
	}

	switch c := c.(type) {
	case command.SetApplicationStatus:
		if a := applicationOf(txn, c.Tenant, c.Application); a != nil {
			replace(txn, tableApplications, a, func(n *entity.Application) {
				n.DisabledByAdmin = c.Status != entity.Enabled
			})
		}
	case command.ContainApplication:
		if a := applicationOf(txn, c.Tenant, c.Application); a != nil && c.Disable {
			replace(txn, tableApplications, a, func(n *entity.Application) { n.DisabledByAdmin = true })
		}
	case command.ChangeApplication:
		if a := applicationOf(txn, c.Tenant, c.Application); a != nil {
			replace(txn, tableApplications, a, func(n *entity.Application) {
				n.RevokedByAdmin = updatedAdminRevocations(a.RevokedByAdmin, c.Before, c.Grants)
			})
		}
	}
}

// updatedAdminRevocations returns the new value of Application.RevokedByAdmin after an administrator changes the
// application's grants. Its arguments are the previous value of RevokedByAdmin, the old grants and the new grants. A
// permission that is granted again is removed from the list.
func updatedAdminRevocations(already, before, after []entity.Grant) []entity.Grant {
	var list []entity.Grant
	add := func(context string) {
		was, _ := grantIn(already, context)
		old, _ := grantIn(before, context)
		now, _ := grantIn(after, context)

		g := entity.Grant{
			Context: context,
			Encrypt: (was.Encrypt || old.Encrypt) && !now.Encrypt,
			Decrypt: (was.Decrypt || old.Decrypt) && !now.Decrypt,
		}
		if _, known := grantIn(list, context); !known && (g.Encrypt || g.Decrypt) {
			list = append(list, g)
		}
	}

	for _, g := range already {
		add(g.Context)
	}
	for _, g := range before {
		add(g.Context)
	}
	return list
}

// markUnreviewedGrants keeps the evidence that a developer may have added grants that cover named keys. It must be called
// before a user's applications pass to an administrator, by a hand-over or a promotion.
func markUnreviewedGrants(txn *memdb.Txn, u *entity.User) {
	if !since9(txn) || u.Administers() {
		return
	}

	for _, a := range applicationsOf(txn, u) {
		grants := slices.Clone(a.Grants)
		for i, g := range grants {
			grants[i].Unreviewed = g.Unreviewed || g.NamedKeys == entity.CoverageUnmarked
		}

		if !sameGrants(grants, a.Grants) {
			amend(txn, tableApplications, a, func(n *entity.Application) { n.Grants = grants })
		}
	}
}
