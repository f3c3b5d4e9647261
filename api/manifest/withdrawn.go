package manifest

import (
	"cmp"
	"slices"
	"strings"

	"cryptoserve/api/grantspec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// This file holds back the changes that would restore access that was withdrawn outside a manifest. It predicts the
// server, which rejects such a change if the withdrawal comes after the plan.

// holdBack sets the status of a change to Held, unless the plan is forced. The reason says what was withdrawn.
func (p *planner) holdBack(c *Change, reason string) {
	if !p.forced {
		c.Status = Held
		c.Confirm = false
		c.Notes = []string{reason + " outside 'apply'"}
	}
}

// addHeld reports a change that only a forced plan would make.
func (p *planner) addHeld(c Change, reason string) {
	p.holdBack(&c, reason)
	p.add(c)
}

// holdsDeleted reports whether the plan must not create an object, because one with its name was deleted.
func (p *planner) holdsDeleted(name string, kinds ...entity.DeletedKind) bool {
	return slices.ContainsFunc(kinds, func(kind entity.DeletedKind) bool {
		return p.holdsDigest(entity.DeletedName(kind, name))
	})
}

// holdsDeletedApplication is holdsDeleted for an application. An entry without an environment matches every environment.
func (p *planner) holdsDeletedApplication(path string, app *Application) bool {
	if !p.has(path + ".environment") {
		return p.holdsDeleted(app.Name, entity.DeletedApplication)
	}
	return p.holdsDigest(entity.DeletedName(entity.DeletedApplication, app.Name, app.Environment))
}

// mayDescribeDeleted reports whether an entry without an environment may describe a deleted application instead of the
// stored one. A successor in the same environment has a mark of its own.
func (p *planner) mayDescribeDeleted(stored *wire.Application) bool {
	name := entity.DeletedName(entity.DeletedApplication, stored.Name)
	own := entity.DeletedName(entity.DeletedApplication, stored.Name, stored.Environment)
	return slices.ContainsFunc(p.state.deleted, func(digest string) bool { return strings.HasPrefix(digest, name) && digest != own })
}

// holdBackEntry plans an entry that may describe a deleted application, and holds back all of its changes.
func (p *planner) holdBackEntry(path string, declared Application, stored wire.Application) {
	earlier := len(p.changes)
	p.planApplication(path, declared, stored)

	for _, c := range p.changes[earlier:] {
		p.holdBack(c, "add the environment field, because another application of this name was deleted")
	}
}

// holdsIssuer reports whether the plan holds back the creation of a declared issuer.
func (p *planner) holdsIssuer(name string) bool {
	_, exists := p.state.issuers[name]
	return !exists && p.declared[[2]string{"issuer", name}] != "" && p.holdsDeleted(name, entity.DeletedIssuer)
}

func (p *planner) holdsDigest(prefix string) bool {
	matches := func(digest string) bool { return strings.HasPrefix(digest, prefix) }
	return !p.forced && slices.ContainsFunc(p.state.deleted, matches)
}

// withdrawalsOf returns what the plan must not give back to an application.
func (p *planner) withdrawalsOf(a *wire.Application) entity.Withdrawals {
	if p.forced {
		return entity.Withdrawals{}
	}
	return markOf(a)
}

func markOf(a *wire.Application) entity.Withdrawals {
	if a.Withdrawn == nil {
		return entity.Withdrawals{}
	}
	return entity.Withdrawals{Revoked: parseEntitlements(a.Withdrawn.Revoked), Pruned: parseEntitlements(a.Withdrawn.Pruned)}
}

func parseEntitlements(list []wire.Entitlement) (out []entity.Entitlement) {
	for _, e := range list {
		next := entity.Entitlement{Kind: e.Kind, Name: e.Name, Use: e.Use, MaxKeys: e.MaxKeys, Claims: e.Claims}
		if e.Budget != nil {
			next.Budget = entity.Budget(*e.Budget)
		}
		out = append(out, next)
	}
	return out
}

// entitlement returns the entitlement of a normalized binding.
func (b Binding) entitlement() entity.Entitlement {
	bound := newBoundWorkload(nil, "", b, "")
	return bound.record.Entitlement(b.Issuer)
}

// entitlements returns the permissions of grants, as the server compares them.
func (p *planner) entitlements(grants ...grantspec.Spec) []entity.Entitlement {
	lists := grantspec.Split(grants)

	var contexts []entity.Grant
	for _, g := range lists.Contexts {
		contexts = append(contexts, entity.Grant{
			Context: g.Context, Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised,
			Budget: (*entity.Budget)(g.Budget), NamedKeys: entity.KeyCoverage(g.NamedKeys),
		})
	}

	var patterns entity.PatternGrants
	for _, g := range lists.Prefixes {
		patterns.Prefixes = append(patterns.Prefixes, prefixGrantRecord(g))
	}
	for _, g := range lists.Secrets {
		patterns.Secrets = append(patterns.Secrets, entity.SecretGrant(g))
	}
	for _, g := range lists.Signing {
		patterns.Signing = append(patterns.Signing, entity.SigningGrant(g))
	}

	fallback := grantBudget(settingsOf(p.state.settings).DecryptBudget)
	return entity.GrantEntitlements(contexts, patterns, (*entity.Budget)(fallback))
}

// holdBackGrants removes the withdrawn permissions from the grants that an application is to have.
func (p *planner) holdBackGrants(withdrawn entity.Withdrawals, want, current *Application) {
	declared := want.grants()
	allowed, held := p.allowedGrants(withdrawn, declared, current.grants())
	if !held {
		return
	}

	p.addHeld(Change{
		Action: "update", Kind: "application", Name: want.label(), Fields: grantChanges(allowed, declared),
		phase: phaseApplications,
	}, "grants were revoked or narrowed")
	want.setGrants(allowed)
}

// allowedGrants returns the declared grants without the withdrawn permissions, and whether there were any. Whatever part
// of such a permission the application still has, it keeps.
func (p *planner) allowedGrants(
	withdrawn entity.Withdrawals, declared, stored []grantspec.Spec,
) (allowed []grantspec.Spec, held bool) {
	if len(withdrawn.Revoked) == 0 {
		return declared, false
	}

	has := p.entitlements(stored...)

	var blocked []entity.Entitlement
	allowed = slices.Clone(declared)
	for i, g := range declared {
		for _, e := range entity.Uncovered(p.entitlements(g), has) {
			if withdrawn.Blocks(e) {
				blocked = append(blocked, e)
				copyPermission(&allowed[i], grantspec.Spec{}, e.Use)
			}
		}
	}
	if len(blocked) == 0 {
		return declared, false
	}

	allowed = p.keepRemainders(allowed, stored, blocked)
	for i := range allowed {
		p.holdBackNamedKeys(&allowed[i], stored, blocked)
		allowed[i].Compromised = allowed[i].Compromised && allowed[i].Decrypt
	}
	return slices.DeleteFunc(allowed, func(g grantspec.Spec) bool { return len(g.Permissions()) == 0 }), true
}

// keepRemainders adds to a list of grants each stored permission that is a part of a blocked one.
func (p *planner) keepRemainders(grants, stored []grantspec.Spec, blocked []entity.Entitlement) []grantspec.Spec {
	for _, g := range stored {
		for _, e := range p.entitlements(g) {
			isPart := func(b entity.Entitlement) bool {
				samePermission := b.Kind == e.Kind && b.Name == e.Name && b.Use == e.Use
				return samePermission || b.Covers(e)
			}
			if !slices.ContainsFunc(blocked, isPart) {
				continue
			}

			if grantspec.Index(grants, g.Name) < 0 {
				grants = append(grants, grantspec.Spec{Name: g.Name, Store: g.Store, Budget: g.Budget, NamedKeys: g.NamedKeys})
			}
			copyPermission(&grants[grantspec.Index(grants, g.Name)], g, e.Use)
		}
	}
	return grants
}

// holdBackNamedKeys keeps the remaining permissions of a grant from extending to named keys, where that is blocked.
func (p *planner) holdBackNamedKeys(g *grantspec.Spec, stored []grantspec.Spec, blocked []entity.Entitlement) {
	for _, e := range p.entitlements(*g) {
		onNamedKeys := e.Use == entity.UseEncryptKeys || e.Use == entity.UseDecryptKeys
		switch {
		case !onNamedKeys || !slices.Contains(blocked, e):
		case grantspec.KindOf(g.Name) == grantspec.Context:
			old, _ := findGrant(stored, g.Name)
			g.NamedKeys = cmp.Or(old.NamedKeys, string(entity.CoversNone))
		case e.Use == entity.UseEncryptKeys: // a prefix grant always covers named keys
			g.Encrypt = false
		default:
			g.Decrypt = false
		}
	}
}

// copyPermission sets one permission of a grant, with its limit, to that of another grant.
func copyPermission(to *grantspec.Spec, from grantspec.Spec, use string) {
	switch use {
	case entity.UseEncrypt:
		to.Encrypt = from.Encrypt
	case entity.UseDecrypt:
		to.Decrypt = from.Decrypt
		if from.Decrypt {
			to.Budget = from.Budget
		}
	case entity.UseCompromised:
		to.Compromised = from.Compromised
	case entity.UseManage:
		to.Manage, to.MaxKeys = from.Manage, from.MaxKeys
	case entity.UseRead:
		to.Read = from.Read
	case entity.UseWrite:
		to.Write = from.Write
	case entity.UseSigning:
		to.ManageSigning, to.MaxKeys = from.ManageSigning, from.MaxKeys
	}
}
