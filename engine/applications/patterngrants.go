package applications

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

var errPatternsNeedAdmin = fault.New(fault.Forbidden, "engine.application",
	"only administrators may add, change or remove prefix grants and secret grants; ask an administrator")

var errPatternsNeedVersion4 = fault.New(fault.Conflict, "engine.application", "prefix grants and secret grants "+
	"require cluster protocol version 4; ask an operator to upgrade all nodes and run 'cryptoserve cluster finalise 4'")

var errGrantsChanged = fault.New(fault.Conflict, "engine.application",
	"the application's grants have changed since you read them; read them again and retry")

// checkPatternGrants checks that the user may replace an application's prefix grants and secret grants (the "before"
// argument) with new ones. A prefix can cover contexts that are not self-service, so a developer can change nothing. A
// nil user stands for the appliance itself.
func (s *Service) checkPatternGrants(subject *rbac.Subject, user *entity.User, next, before entity.PatternGrants) error {
	switch {
	case next.Equal(before):
		return nil
	case user != nil && !user.Administers():
		return errPatternsNeedAdmin
	case !s.store.View().Cluster().Since4():
		return errPatternsNeedVersion4
	}
	if err := cmp.Or(CheckPrefixGrants(next.Prefixes), CheckSecretGrants(next.Secrets)); err != nil {
		return err
	}
	tenant := s.store.View().Tenant(subject.Tenant)
	for _, g := range next.Secrets {
		if tenant.SecretStore(g.Store) == nil {
			return fault.New(fault.NotFound, "engine.application", "secret store not found: "+g.Store+
				"; an owner can create it with 'cryptoserve secret store create NAME'")
		}
	}
	return CheckKMIPGrants(next.Secrets, func(store string) bool { return tenant.SecretStore(store).KMIP })
}

// CheckKMIPGrants returns an error for the first grant that covers only part of a KMIP store.
func CheckKMIPGrants(grants []entity.SecretGrant, isKMIPStore func(name string) bool) error {
	for i, g := range grants {
		if g.Path != "*" && isKMIPStore(g.Store) {
			return fault.BadField(fmt.Sprintf("secret_grants[%d].path", i),
				"must be an asterisk, because a grant for a KMIP store covers all of its objects; grant "+g.Store+"/*")
		}
	}
	return nil
}

// CheckPrefixGrants returns an error for the first invalid prefix grant.
func CheckPrefixGrants(grants []entity.PrefixGrant) error {
	if len(grants) > entity.MaxPatternGrants {
		return fault.BadField("prefix_grants", fmt.Sprintf("must have at most %d entries", entity.MaxPatternGrants))
	}
	for i, g := range grants {
		place := fmt.Sprintf("prefix_grants[%d]", i)
		switch {
		case g.Prefix != "" && !entity.ValidContextName(g.Prefix):
			return fault.BadField(place+".pattern", "must be the start of a context name followed by one asterisk, such "+
				"as shop-*, or an asterisk alone")
		case slices.ContainsFunc(grants[:i], func(o entity.PrefixGrant) bool { return o.Prefix == g.Prefix }):
			return fault.BadField(place+".pattern", "is granted twice; merge the two entries")
		case !g.Encrypt && !g.Decrypt && !g.Manage:
			return fault.BadField(place, "must allow at least one of encrypt, decrypt and manage")
		case g.Compromised && !g.Decrypt:
			return fault.BadField(place+".compromised", "requires decrypt")
		case g.MaxKeys != 0 && !g.Manage:
			return fault.BadField(place+".max_keys", "requires manage")
		case g.Budget != nil && g.Budget.Validate() != nil:
			return fault.BadField(place+".budget", g.Budget.Validate().Error())
		}
	}
	return nil
}

// maxSecretPattern is the maximum length of a secret grant's STORE/PATH in bytes. The audit log records the grant in a
// field name, and truncates field names at 256 bytes.
const maxSecretPattern = 240

// CheckSecretGrants returns an error for the first invalid secret grant. It does not check that the stores exist.
func CheckSecretGrants(grants []entity.SecretGrant) error {
	if len(grants) > entity.MaxPatternGrants {
		return fault.BadField("secret_grants", fmt.Sprintf("must have at most %d entries", entity.MaxPatternGrants))
	}
	for i, g := range grants {
		place := fmt.Sprintf("secret_grants[%d]", i)
		// A prefix is valid if a letter completes it to a valid path.
		path := g.Path
		if prefix, ok := strings.CutSuffix(path, "*"); ok {
			path = prefix + "x"
		}
		storeErr, pathErr := entity.CheckSecretStoreName(g.Store), entity.CheckSecretPath(g.Store, path)
		switch {
		case storeErr != nil:
			return fault.BadField(place+".store", storeErr.Error())
		case g.Path == "" || strings.HasSuffix(g.Path, "/"):
			return fault.BadField(place+".path", "must name a secret; to cover all secrets under a path, append an asterisk")
		case len(g.Pattern()) > maxSecretPattern:
			return fault.BadField(place+".path", fmt.Sprintf("must be at most %d bytes, including the store name and a "+
				"slash; grant a shorter prefix instead", maxSecretPattern))
		case pathErr != nil:
			return fault.BadField(place+".path", pathErr.Error())
		case strings.Contains(path, "*"):
			return fault.BadField(place+".path", "may contain an asterisk only at the end")
		case slices.ContainsFunc(grants[:i], func(o entity.SecretGrant) bool { return o.Store == g.Store && o.Path == g.Path }):
			return fault.BadField(place+".path", "is granted twice; merge the two entries")
		case !g.Read && !g.Write:
			return fault.BadField(place, "must allow read, write or both")
		}
	}
	return nil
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
