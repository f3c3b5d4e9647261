package clustersettings

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
)

// Provider holds the rules by which a login provider admits users and assigns roles. It contains no secret.
type Provider struct {
	Name, Preset string
	// Tenant is a tenant's name. With Issuer, which is that of entity.User, it identifies the provider's users.
	Tenant, Issuer string
	// Domains and Organizations restrict who may log in, unless they are empty. They are in lowercase.
	Domains, Organizations []string
	Scopes                 []string
	// Mapping has the roles of each group. The groups are in lowercase if the provider ignores their case.
	Mapping        map[string][]entity.Role
	DefaultRoles   []entity.Role
	ApplianceRoles bool
	// Selectors has the other fields that decide who may log in and which groups they have.
	Selectors map[string]string
}

// neutralProviderFields lists the fields of a provider that decide neither who may log in nor their roles. Any field that
// is neither listed here nor a field of Provider counts as a selector.
var neutralProviderFields = []string{
	"ca", "ca_file", "client_secret", "client_secret_file", "urls", "bind_dn", "bind_password", "bind_password_file",
	"name_attributes", "timeout", "check_interval", "outage_grace",
}

// Providers returns the rules of the login providers. Their secrets may be redacted.
func (v Values) Providers() (list []Provider) {
	normalized := Values{KeyProviders: v[KeyProviders]}.clone()
	for _, e := range normalized.Entries(KeyProviders) {
		list = append(list, providerFrom(e.Fields))
	}
	return list
}

// providerFrom consumes the fields of an entry.
func providerFrom(fields map[string]any) Provider {
	take := func(name string) any {
		value := fields[name]
		delete(fields, name)
		return value
	}

	p := Provider{
		Name: textOf(take("name")), Preset: textOf(take("preset")), Tenant: textOf(take("tenant")),
		Domains: lowercase(textsOf(take("allowed_domains"))), Organizations: lowercase(textsOf(take("organisations"))),
		Scopes: textsOf(take("scopes")), DefaultRoles: rolesOf(take("default_roles")),
		ApplianceRoles: Key{Boolean: true}.normalize(take("appliance_roles")) == true,
		Mapping:        map[string][]entity.Role{}, Selectors: map[string]string{},
	}
	p.Issuer = p.resolveIssuer(textOf(take("issuer")), textOf(take("tenant_id")))

	mapping, _ := take("role_mapping").(map[string]any)
	for _, group := range slices.Sorted(maps.Keys(mapping)) {
		key := p.foldGroup(group)
		p.Mapping[key] = append(p.Mapping[key], rolesOf(mapping[group])...)
	}

	for name, value := range fields {
		if text := textOf(value); text != "" && !slices.Contains(neutralProviderFields, name) {
			p.Selectors[name] = text
		}
	}
	return p
}

func textOf(value any) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(value)
}

func textsOf(value any) (texts []string) {
	list, _ := value.([]any)
	for _, item := range list {
		texts = append(texts, textOf(item))
	}
	return texts
}

func rolesOf(value any) (roles []entity.Role) {
	for _, name := range textsOf(value) {
		roles = append(roles, entity.Role(name))
	}
	return roles
}

func lowercase(texts []string) []string {
	for i := range texts {
		texts[i] = strings.ToLower(texts[i])
	}
	return texts
}

func (p *Provider) isDirectory() bool { return p.Preset == "ldap" || p.Preset == "active-directory" }

func (p *Provider) resolveIssuer(issuer, tenantID string) string {
	switch {
	case p.isDirectory():
		return "ldap:" + p.Name
	case p.Preset == "google":
		return cmp.Or(issuer, "https://"+googleHost)
	case p.Preset == "azure":
		return cmp.Or(issuer, "https://login.microsoftonline.com/"+tenantID+"/v2.0")
	case p.Preset == "github":
		return strings.TrimSuffix(cmp.Or(issuer, "https://github.com"), "/")
	default:
		return issuer
	}
}

func (p *Provider) foldGroup(group string) string {
	if p.isDirectory() || p.Preset == "github" {
		return strings.ToLower(group)
	}
	return group
}

// SameUsers reports whether two providers log in the same accounts.
func (p *Provider) SameUsers(other Provider) bool {
	return p.Tenant == other.Tenant && p.Issuer == other.Issuer
}

// MapsAny reports whether the role mapping has one of the groups.
func (p *Provider) MapsAny(groups []string) bool {
	return slices.ContainsFunc(groups, func(group string) bool { return len(p.Mapping[p.foldGroup(group)]) > 0 })
}

// Assigns reports whether the role mapping or the default roles give anyone a role.
func (p *Provider) Assigns(role entity.Role) bool {
	for _, roles := range p.Mapping {
		if slices.Contains(roles, role) {
			return true
		}
	}
	return slices.Contains(p.DefaultRoles, role)
}

const (
	googleHost = "accounts.google.com"
	// microsoftConsumers is the Entra ID tenant of all personal Microsoft accounts.
	microsoftConsumers = "9188040d-6c67-4c5b-b112-36a304b66dad"
)

// publicHosts lists issuers at which anyone can register. Their accounts keep a verified address after its owner has left
// the organization, so allowed_domains does not restrict them.
var publicHosts = []string{
	"account.apple.com", "api.login.yahoo.com", "appleid.apple.com", "codeberg.org", "gitea.com", "github.com",
	"gitlab.com", "huggingface.co", "id.twitch.tv", "login.live.com", "login.salesforce.com", "orcid.org", "slack.com",
	"www.facebook.com", "www.linkedin.com", "www.paypal.com",
}

// OpenDefaults reports whether the default roles would go to accounts that no organization of the operator's choice
// manages. It returns the fix if so, and otherwise "".
func (p *Provider) OpenDefaults() (fix string) {
	u, err := url.Parse(strings.ToLower(p.Issuer))
	if err != nil || len(p.DefaultRoles) == 0 {
		return ""
	}

	const useGroups = "remove default_roles, and use role_mapping or invitations"
	host := strings.TrimSuffix(u.Hostname(), ".")
	isPersonal := func(domain string) bool { return domain == "gmail.com" || domain == "googlemail.com" }

	switch {
	case p.Preset == "google" || host == googleHost:
		if len(p.Domains) == 0 || slices.ContainsFunc(p.Domains, isPersonal) {
			return "set allowed_domains to your Google Workspace domains, or remove default_roles and use invitations"
		}
	case p.Preset == "github":
		if host == "github.com" && len(p.Organizations) == 0 {
			return "set organisations, or " + useGroups
		}
	case slices.Contains(publicHosts, host), strings.Contains(u.Path, microsoftConsumers):
		return useGroups
	}
	return ""
}

// NewlyOpen reports whether p has open default roles that none of the earlier providers had for the same accounts.
func (p *Provider) NewlyOpen(earlier []Provider) bool {
	hadThem := func(old Provider) bool {
		return p.SameUsers(old) && old.OpenDefaults() != "" && isSubset(p.DefaultRoles, old.DefaultRoles)
	}
	return p.OpenDefaults() != "" && !slices.ContainsFunc(earlier, hadThem)
}

// OpenDefaultsProblem describes the default roles of a provider for which OpenDefaults returns a fix.
func (p *Provider) OpenDefaultsProblem() string {
	return "would go to accounts at " + p.Issuer + " that your organization does not manage; " + p.OpenDefaults()
}

func isSubset[T comparable](part, whole []T) bool {
	return !slices.ContainsFunc(part, func(item T) bool { return !slices.Contains(whole, item) })
}
