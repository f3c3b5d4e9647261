package manifest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/grantspec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/vaultpolicy"
	"cryptoserve/engine/record/entity"
)

// grants returns the application's grants of all kinds.
func (a *Application) grants() []grantspec.Spec {
	return grantspec.Lists{
		Contexts: a.Grants, Prefixes: a.PrefixGrants, Secrets: a.SecretGrants, Signing: a.SigningGrants,
	}.Specs()
}

func (a *Application) setGrants(grants []grantspec.Spec) {
	lists := grantspec.Split(grants)
	a.Grants = lists.Contexts
	a.PrefixGrants = lists.Prefixes
	a.SecretGrants = lists.Secrets
	a.SigningGrants = lists.Signing
}

func (a *Application) sortGrants() {
	a.Grants = sortedBy(a.Grants, func(g wire.Grant) string { return g.Context })
	a.PrefixGrants = sortedBy(a.PrefixGrants, func(g wire.PrefixGrant) string { return g.Pattern })
	a.SecretGrants = sortedBy(a.SecretGrants, func(g wire.SecretGrant) string { return g.Store + "/" + g.Path })
	a.SigningGrants = sortedBy(a.SigningGrants, func(g wire.SigningGrant) string { return g.Context })
}

// narrow returns the permissions that both lists of grants allow, and whether that revokes a current permission.
func (p *planner) narrow(current, want []grantspec.Spec) (kept []grantspec.Spec, revoked bool) {
	tenantBudget := grantBudget(settingsOf(p.state.settings).DecryptBudget)
	for _, g := range current {
		w, _ := findGrant(want, g.Name)
		both := g
		both.Encrypt, both.Decrypt, both.Compromised = g.Encrypt && w.Encrypt, g.Decrypt && w.Decrypt, g.Compromised && w.Compromised
		both.Manage, both.Read, both.Write = g.Manage && w.Manage, g.Read && w.Read, g.Write && w.Write
		both.ManageSigning = g.ManageSigning && w.ManageSigning
		revoked = revoked || both != g
		both.MaxKeys = min(g.MaxKeys, w.MaxKeys)
		if restricts(cmp.Or(g.Budget, tenantBudget), cmp.Or(w.Budget, tenantBudget)) {
			both.Budget = w.Budget
		}
		if len(both.Permissions()) > 0 {
			kept = append(kept, both)
		}
	}
	return kept, revoked
}

func grantBudget(b wire.Budget) *wire.GrantBudget {
	return &wire.GrantBudget{Records: uint64(b.Records), Bytes: uint64(b.Bytes), Seconds: b.Seconds}
}

// restricts reports whether the next decryption budget denies anything that the current one allows.
func restricts(current, next *wire.GrantBudget) bool {
	lower := func(from, to uint64) bool {
		return to != 0 && (from == 0 || to < from || next.Seconds > current.Seconds)
	}
	return lower(current.Records, next.Records) || lower(current.Bytes, next.Bytes)
}

func findGrant(grants []grantspec.Spec, name string) (grantspec.Spec, bool) {
	if i := grantspec.Index(grants, name); i >= 0 {
		return grants[i], true
	}
	return grantspec.Spec{}, false
}

// grantEntry returns the name of the list to which a grant belongs, and the grant as an entry of that list.
func grantEntry(g grantspec.Spec) (field string, entry any) {
	switch l := grantspec.Split([]grantspec.Spec{g}); {
	case len(l.Prefixes) > 0:
		return "prefix_grants", l.Prefixes[0]
	case len(l.Secrets) > 0:
		return "secret_grants", l.Secrets[0]
	case len(l.Signing) > 0:
		return "signing_grants", l.Signing[0]
	default:
		return "grants", l.Contexts[0]
	}
}

// grantChanges returns one entry for each grant that is removed, changed or added.
func grantChanges(from, to []grantspec.Spec) (fields []FieldChange) {
	for _, g := range from {
		field, old := grantEntry(g)
		if next, ok := findGrant(to, g.Name); !ok {
			fields = append(fields, FieldChange{Field: field, From: old})
		} else if _, entry := grantEntry(next); encode(entry) != encode(old) {
			fields = append(fields, FieldChange{Field: field, From: old, To: entry})
		}
	}
	for _, g := range to {
		if field, entry := grantEntry(g); grantspec.Index(from, g.Name) < 0 {
			fields = append(fields, FieldChange{Field: field, To: entry})
		}
	}
	return fields
}

func (p *planner) checkGrants(path string, grants []wire.Grant) {
	for i, g := range grants {
		at := item(path, i)
		p.checkContextExists(at+".context", g.Context)
		switch {
		case slices.ContainsFunc(grants[:i], func(o wire.Grant) bool { return o.Context == g.Context }):
			p.reject(at+".context", "context %q is granted twice; merge the two entries", g.Context)
		case !g.Encrypt && !g.Decrypt:
			p.reject(at, "must set encrypt, decrypt or both to true")
		case g.Compromised && !g.Decrypt:
			p.reject(at+".compromised", "requires decrypt")
		case !entity.KeyCoverage(g.NamedKeys).Valid():
			p.reject(at+".named_keys", "must be all, encrypt, decrypt or none")
		}
		if g.Budget != nil {
			p.check(at+".budget.seconds", (&entity.Budget{Seconds: g.Budget.Seconds}).Validate())
		}
	}
}

// checkVaultPaths names the right form for each grant that is written as a path of a Vault policy.
func (p *planner) checkVaultPaths(path string, a *Application) {
	rejectTransit := func(list string, i int, field, name string) {
		if advice := vaultpolicy.TransitAdvice(name); advice != "" {
			p.reject(item(path+"."+list, i)+"."+field, "is not valid%s", advice)
		}
	}
	for i, g := range a.Grants {
		rejectTransit("grants", i, "context", g.Context)
	}
	for i, g := range a.PrefixGrants {
		rejectTransit("prefix_grants", i, "pattern", g.Pattern)
	}
	for i, g := range a.SecretGrants {
		store, exists := p.state.secretStores[g.Store]
		if j := slices.IndexFunc(p.SecretStores, func(s SecretStore) bool { return s.Name == g.Store }); j >= 0 && !exists {
			store.KVVersion = p.SecretStores[j].KVVersion
		} else if !exists {
			rejectTransit("secret_grants", i, "store", g.Store+"/"+g.Path)
		}
		if warning := vaultpolicy.SecretWarning(g.Store, g.Path, store.KVVersion == 1); warning != "" {
			p.warnings = append(p.warnings, "application "+a.label()+": "+warning)
		}
	}
}

// checkPatternGrants applies the server's checks to an application's prefix, secret and signing grants.
func (p *planner) checkPatternGrants(path string, a, current *Application) {
	var prefixes []entity.PrefixGrant
	for _, g := range a.PrefixGrants {
		prefixes = append(prefixes, prefixGrantRecord(g))
	}
	var secrets []entity.SecretGrant
	for i, g := range a.SecretGrants {
		_, exists := p.state.secretStores[g.Store]
		p.checkReference(item(path+".secret_grants", i)+".store", "secret store", g.Store, exists)
		secrets = append(secrets, entity.SecretGrant(g))
	}
	var signing []entity.SigningGrant
	for i, g := range a.SigningGrants {
		p.checkContextExists(item(path+".signing_grants", i)+".context", g.Context)
		signing = append(signing, entity.SigningGrant(g))
	}

	inUse := func(g entity.SecretGrant) bool {
		return grantspec.Index(current.grants(), g.Pattern()) >= 0 || p.coversSecret(g)
	}
	for _, err := range []error{
		entity.CheckPrefixGrants(prefixes), entity.CheckSecretGrants(secrets, inUse),
		entity.CheckSigningGrants(signing), entity.CheckKMIPGrants(secrets, p.state.isKMIPStore),
	} {
		if invalid, ok := errors.AsType[*fault.Error](err); ok {
			p.reject(path+"."+invalid.Fields[0].Name, "%s", invalid.Fields[0].Detail)
		}
	}
}

func prefixGrantRecord(g wire.PrefixGrant) entity.PrefixGrant {
	return entity.PrefixGrant{
		Prefix: entity.PrefixOf(g.Pattern), Encrypt: g.Encrypt, Decrypt: g.Decrypt, Compromised: g.Compromised,
		Budget: (*entity.Budget)(g.Budget), Manage: g.Manage, MaxKeys: g.MaxKeys,
	}
}

// readCoverage asks the node whether a grant covers an existing secret.
func readCoverage(ctx context.Context, c *client.Client, g entity.SecretGrant) (bool, error) {
	page := &client.Page{Prefix: strings.TrimSuffix(g.Path, "*")}
	for entry, err := range c.AllSecrets(ctx, g.Store, page) {
		if err != nil {
			return false, err
		}
		if g.Covers(g.Store, entry.Path) {
			return true, nil
		}
	}
	return false, nil
}
