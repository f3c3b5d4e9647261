package diff

import (
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// losesAction reports whether a list of roles allows something that the next list does not.
func losesAction(old, next string) bool {
	before := parseRoles(old)
	after := parseRoles(next)

	return slices.ContainsFunc(rbac.All(), func(a rbac.Action) bool {
		narrowed := rbac.OnlyOwnApplications(after, a) && !rbac.OnlyOwnApplications(before, a)
		return rbac.UserMay(before, a) && (narrowed || !rbac.UserMay(after, a))
	})
}

func parseRoles(list string) (roles []entity.Role) {
	for name := range strings.SplitSeq(list, ",") {
		roles = append(roles, entity.Role(name))
	}
	return roles
}

// withWiderGrants returns the new value of a change. For a grant, it adds the permissions of the changed patterns that
// cover it. Grants of different kinds have no permission in common.
func withWiderGrants(c *Change, changes []Change) string {
	name, isGrant := strings.CutPrefix(c.Field, "grants.")
	if !isGrant {
		return c.New
	}

	values := []string{c.New}
	for i := range changes {
		pattern, isGrant := strings.CutPrefix(changes[i].Field, "grants.")
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		wider := entity.PrefixGrant{Prefix: prefix}
		if isGrant && isPrefix && wider.Covers(name) {
			values = append(values, changes[i].New)
		}
	}
	return strings.Join(values, ",")
}
