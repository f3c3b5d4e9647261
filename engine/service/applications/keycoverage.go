package applications

import (
	"cmp"
	"fmt"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// This file decides which permissions of a grant extend to named keys; see entity.KeyCoverage.

// coverGrants returns the grants with the coverage that they get when a user stores them in place of "before". creator is
// the ID of the user who created the application. A nil user stands for the appliance itself.
func (s *Service) coverGrants(user *entity.User, creator string, grants, before []entity.Grant) ([]entity.Grant, error) {
	if user == nil {
		return grants, nil
	}

	view := s.store.View()
	tenant := view.Tenant(user.Tenant)
	covered := slices.Clone(grants)
	for i, g := range grants {
		if !g.NamedKeys.Valid() {
			return nil, fault.BadField(fmt.Sprintf("grants[%d].named_keys", i), "must be all, encrypt, decrypt or none")
		}

		old := grantFor(before, g.Context)
		coverage, err := nextCoverage(user, old, g)
		if err != nil {
			return nil, err
		}

		if !view.Cluster().Since9() {
			if err := checkUnmarked(tenant, user, g.Context, coverage); err != nil {
				return nil, err
			}
			coverage = entity.CoverageUnmarked
		}

		// Only an application that a developer can edit needs to record that a grant is an administrator's.
		if coverage == entity.CoversAll && old.NamedKeys != entity.CoversAll && !allowsSelfService(tenant, creator) {
			coverage = entity.CoverageUnmarked
		}
		covered[i].NamedKeys = coverage
	}
	return covered, nil
}

// nextCoverage returns the coverage of a grant that replaces old, which is the zero value for a new grant. A request that
// omits or repeats the stored coverage changes it only for the permissions that an administrator adds.
func nextCoverage(user *entity.User, old, next entity.Grant) (entity.KeyCoverage, error) {
	hadEncrypt, hadDecrypt := old.OnNamedKeys()
	addsEncrypt := next.Encrypt && !old.Encrypt
	addsDecrypt := next.Decrypt && !old.Decrypt

	repeated := next.NamedKeys == old.NamedKeys && !user.Administers()
	if next.NamedKeys != entity.CoverageUnmarked && !repeated {
		encrypt, decrypt := next.OnNamedKeys()
		gains := encrypt && !hadEncrypt || decrypt && !hadDecrypt
		confirms := next.NamedKeys == entity.CoversAll && old.NamedKeys == entity.CoverageUnmarked
		if (gains || confirms) && !user.Administers() {
			return "", fault.New(fault.Forbidden, "engine.application", "only administrators may extend a grant to named "+
				"keys; ask an administrator to run 'cryptoserve app grant APPLICATION "+next.Context+" --add'")
		}
		return next.CoverageOf(encrypt, decrypt), nil
	}

	encrypt := hadEncrypt || addsEncrypt && user.Administers()
	decrypt := hadDecrypt || addsDecrypt && user.Administers()
	coverage := next.CoverageOf(encrypt, decrypt)

	keepsUnmarked := old.NamedKeys == entity.CoverageUnmarked && (hadEncrypt && next.Encrypt || hadDecrypt && next.Decrypt)
	if coverage == entity.CoversAll && keepsUnmarked {
		return entity.CoverageUnmarked, nil
	}
	return coverage, nil
}

// checkUnmarked rejects a limited coverage that matters, in a cluster that cannot store it yet. A developer's grant for a
// context without named keys is stored unmarked, and UnreviewedGrants lists it once the context has one.
func checkUnmarked(tenant usecase.TenantView, user *entity.User, contextName string, coverage entity.KeyCoverage) error {
	if !coverage.Limited() {
		return nil
	}
	if user.Administers() {
		return fault.NeedsVersion("engine.application", "a grant that excludes named keys requires", 9)
	}

	if _, total := tenant.KeyNamesInContext(contextName, 1); total == 0 {
		return nil
	}
	return fault.NeedsVersion("engine.application", "context "+contextName+" has named keys, so a developer's grant for it "+
		"requires", 9, "ask an administrator to add the grant")
}

// withStoredCoverage completes the grants that a caller last saw, if the caller omitted their coverage.
func withStoredCoverage(seen, stored []entity.Grant) []entity.Grant {
	completed := slices.Clone(seen)
	for i, g := range seen {
		if g.NamedKeys.Limited() {
			g.NamedKeys = g.CoverageOf(g.OnNamedKeys())
		}

		current := grantFor(stored, g.Context).NamedKeys
		if !g.NamedKeys.Limited() && !current.Limited() { // both cover every permission
			g.NamedKeys = current
		}
		completed[i].NamedKeys = cmp.Or(g.NamedKeys, current)
	}
	return completed
}

// grantFor returns the grant that names a context, or the zero value.
func grantFor(grants []entity.Grant, contextName string) entity.Grant {
	g, _ := (&entity.Application{Grants: grants}).Grant(contextName)
	return g
}

// allowsSelfService reports whether an application's creator is, or may have been, a developer.
func allowsSelfService(tenant usecase.TenantView, creator string) bool {
	if creator == "" {
		return false
	}

	u := tenant.User(creator)
	return u == nil || !u.Administers()
}

// unreviewedSummary caches the result of HasUnreviewedGrants for one epoch of the store.
type unreviewedSummary struct {
	epoch uint64
	exist bool
}

// HasUnreviewedGrants reports whether any enabled tenant has a grant that UnreviewedGrants lists.
func (s *Service) HasUnreviewedGrants() bool {
	epoch := s.store.Epoch()
	if cached := s.unreviewed.Load(); cached != nil && cached.epoch == epoch {
		return cached.exist
	}

	view := s.store.View()
	exist := slices.ContainsFunc(view.Tenants(), func(t *entity.Tenant) bool {
		return t.Status == entity.Enabled && len(unreviewedGrants(view.Tenant(t.ID))) > 0
	})
	s.unreviewed.Store(&unreviewedSummary{epoch, exist})
	return exist
}

// UnreviewedGrants describes the grants in an administrator's tenant that cover named keys although a developer may have
// added them. It returns nil for any other caller.
func (s *Service) UnreviewedGrants(caller string) []string {
	view := s.store.View()
	admin := view.User(caller)
	if admin == nil || !admin.Administers() || !s.HasUnreviewedGrants() {
		return nil
	}
	return unreviewedGrants(view.Tenant(admin.Tenant))
}

func unreviewedGrants(tenant usecase.TenantView) (list []string) {
	seen := map[string]bool{}
	for k := range tenant.NamedKeysIn(entity.Span{}) {
		if !seen[k.Context] {
			seen[k.Context] = true
			list = append(list, unreviewedIn(tenant, k.Context)...)
		}
	}
	return list
}

func unreviewedIn(tenant usecase.TenantView, contextName string) (list []string) {
	if c := tenant.Context(contextName); c == nil || !c.SelfService {
		return nil
	}

	for _, app := range tenant.ContextGrantees(contextName) {
		g, granted := app.Grant(contextName)
		if granted && g.NamedKeys == entity.CoverageUnmarked && allowsSelfService(tenant, app.CreatedBy) {
			list = append(list, app.ID+" in "+contextName)
		}
	}
	return list
}
