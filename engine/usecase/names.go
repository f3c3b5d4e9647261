package usecase

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Operators and auditors manage the appliance for all tenants, but the names of a tenant's users, applications,
// contexts, keys, policies and legal holds belong to the tenant. A use case that reports on several tenants asks
// NamesVisible before it includes such a name. The names of the tenants themselves are not restricted.

// NamesVisible reports whether a user may see the audit records of a tenant, and so the names in it. That is never true
// for another tenant. In the user's own tenant, it is true unless the tenant has withdrawn the access of operators and
// the user has no other role that reads the audit log. A nil user is the appliance itself.
func (b *Base) NamesVisible(user *entity.User, tenant string) bool {
	if user == nil {
		return true
	}
	t := b.Store.View().Tenant(tenant).Record()
	if t == nil || user.Tenant != tenant {
		return false
	}
	return slices.ContainsFunc(user.Roles, func(r entity.Role) bool {
		return r == entity.Admin || r == entity.Owner || r == entity.Auditor ||
			r == entity.Operator && t.EffectiveSettings().OperatorScope() == entity.TenantScope
	})
}

// NameFilter returns NamesVisible for the caller, as a function of the tenant ID.
func (b *Base) NameFilter(c *Call) func(tenant string) bool {
	if c.Subject != nil && c.Subject.Kind == rbac.KindAppliance {
		return func(string) bool { return true }
	}
	var user *entity.User
	if c.Subject != nil {
		user = b.Store.View().User(c.Subject.ID)
	}
	return func(tenant string) bool { return user != nil && b.NamesVisible(user, tenant) }
}

var namedID = regexp.MustCompile(`\b(key|app)_[a-zA-Z0-9._-]*_([0-9a-f]{16})\b`)

// WithholdIDNames removes the names that key version IDs and application IDs in text begin with. The random part
// remains, by which the tenant can identify the object.
func WithholdIDNames(text string) string {
	return namedID.ReplaceAllString(text, "${1}_"+entity.Withheld+"_${2}")
}

// CertifiedVersions names the key versions that keep signing after a rotation, for the caller of a bulk rotation. The
// tenant is an ID or a name, or empty for all tenants.
func (b *Base) CertifiedVersions(c *Call, tenant string) []string {
	view := b.Store.View()
	return b.versionNames(c, view, tenant, view.CertifiedVersions())
}

// VersionNames describes key versions of any tenant, with only the names that the caller may see.
func (b *Base) VersionNames(c *Call, view View, versions []*keys.Version) []string {
	return b.versionNames(c, view, "", versions)
}

func (b *Base) versionNames(c *Call, view View, tenant string, versions []*keys.Version) (names []string) {
	filter := b.NameFilter(c)
	visible := map[string]bool{} // by tenant
	only := FindTenant(view, tenant)
	for _, v := range versions {
		if _, known := visible[v.Tenant]; !known {
			visible[v.Tenant] = filter(v.Tenant)
		}

		switch {
		case tenant != "" && (only == nil || only.ID != v.Tenant):
		case visible[v.Tenant]:
			name := cmp.Or(v.KeyName, v.Context) + " v" + strconv.FormatUint(uint64(v.Number), 10) + " (" + v.ID + ")"
			if v.Objects != nil && v.Objects.Private.Label != "" {
				name += fmt.Sprintf(" labeled %q", v.Objects.Private.Label)
			}
			names = append(names, name)
		default:
			names = append(names, WithholdIDNames(v.ID)+" in tenant "+view.Tenant(v.Tenant).Record().Name)
		}
	}
	slices.Sort(names)
	return names
}
