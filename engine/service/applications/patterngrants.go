package applications

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/vaultpolicy"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

var errPatternsNeedAdmin = fault.New(fault.Forbidden, "engine.application",
	"only administrators may add, change or remove prefix, secret and signing grants; ask an administrator")

var errGrantsChanged = fault.New(fault.Conflict, "engine.application",
	"the application's grants have changed since you read them; read them again and retry")

// checkPatternGrants checks that the user may replace an application's prefix, secret and signing grants (the "before"
// argument) with new ones. A prefix can cover contexts that are not self-service, so a developer can change nothing. A
// nil user stands for the appliance itself.
func (s *Service) checkPatternGrants(subject *rbac.Subject, user *entity.User, next, before entity.PatternGrants) error {
	switch {
	case next.Equal(before):
		return nil
	case user != nil && !user.Administers():
		return errPatternsNeedAdmin
	}
	tenant := s.store.View().Tenant(subject.Tenant)
	for i, g := range next.Secrets {
		if advice := vaultpolicy.TransitAdvice(g.Pattern()); advice != "" && entity.CheckSecretStoreName(g.Store) != nil {
			return fault.BadField(fmt.Sprintf("secret_grants[%d].store", i), "is not a secret store"+advice)
		}
	}

	inUse := func(g entity.SecretGrant) bool {
		held := slices.ContainsFunc(before.Secrets, func(h entity.SecretGrant) bool { return h.Pattern() == g.Pattern() })
		return held || coversSecret(tenant, g)
	}
	if err := cmp.Or(entity.CheckPrefixGrants(next.Prefixes), entity.CheckSecretGrants(next.Secrets, inUse),
		entity.CheckSigningGrants(next.Signing)); err != nil {
		return err
	}
	for _, g := range next.Signing {
		if tenant.Context(g.Context) == nil {
			return fault.New(fault.NotFound, "engine.application", "context not found: "+g.Context)
		}
	}
	for _, g := range next.Secrets {
		if tenant.SecretStore(g.Store) == nil {
			return fault.New(fault.NotFound, "engine.application", "secret store not found: "+g.Store+
				"; an owner can create it with 'cryptoserve secret store create NAME'"+vaultpolicy.TransitAdvice(g.Pattern()))
		}
	}
	return entity.CheckKMIPGrants(next.Secrets, func(store string) bool { return tenant.SecretStore(store).KMIP })
}

// coversSecret reports whether a grant covers an existing secret.
func coversSecret(tenant usecase.TenantView, g entity.SecretGrant) bool {
	prefix, isPrefix := strings.CutSuffix(g.Path, "*")
	if !isPrefix {
		return tenant.Secret(g.Store, g.Path) != nil
	}

	for range tenant.SecretsIn(g.Store, entity.Span{Prefix: prefix}) {
		return true
	}
	return false
}

// GrantWarnings describes the application's grants that look like the paths of a Vault policy. It does not check the
// caller's permissions.
func (s *Service) GrantWarnings(app *entity.Application) (warnings []string) {
	tenant := s.store.View().Tenant(app.Tenant)
	for _, g := range app.SecretGrants {
		store := tenant.SecretStore(g.Store)
		if warning := vaultpolicy.SecretWarning(g.Store, g.Path, store != nil && store.Unversioned); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// UsableContexts returns the sorted names of the contexts in which an application may encrypt or decrypt. It does not
// check the caller's permissions.
func (s *Service) UsableContexts(app *entity.Application) []string {
	names := []string{}
	for _, name := range app.GrantedContexts(s.store.View().Tenant(app.Tenant).ContextsGrantedTo(app, entity.Span{})) {
		if g, _ := app.EffectiveGrant(name); g.Encrypt || g.Decrypt {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
