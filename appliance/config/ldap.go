package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"

	"cryptoserve/api/server/signin/ldap"
	"cryptoserve/engine/service/users"
)

// Presets of the providers that verify passwords against a directory.
const (
	presetLDAP            = "ldap"
	presetActiveDirectory = "active-directory"
)

const defaultCheckInterval = 5 * time.Minute

var providerNamePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`)

// isDirectory reports whether the provider is an LDAP directory, as opposed to one that redirects browsers.
func (p *ProviderConfig) isDirectory() bool {
	return p.Preset == presetLDAP || p.Preset == presetActiveDirectory
}

// redirects reports whether any provider redirects browsers, and so needs base_url.
func (c *SignInConfig) redirects() bool {
	return slices.ContainsFunc(c.Providers, func(p ProviderConfig) bool { return !p.isDirectory() })
}

func (p *ProviderConfig) ldapConfig() ldap.Config {
	_, grace := p.checkPeriods()
	return ldap.Config{
		ActiveDirectory: p.Preset == presetActiveDirectory, URLs: p.URLs, BindDN: p.BindDN, Credentials: p.readFiles,
		BaseDN: p.BaseDN, UserFilter: p.UserFilter, NameAttributes: p.NameAttributes, IDAttribute: p.IDAttribute,
		GroupBaseDN: p.GroupBaseDN, GroupFilter: p.GroupFilter, RoleMapping: p.RoleMapping,
		DefaultRoles: p.DefaultRoles, Timeout: p.Timeout, OutageGrace: grace,
	}
}

// checkPeriods returns check_interval and outage_grace with their defaults applied.
func (p *ProviderConfig) checkPeriods() (interval, grace time.Duration) {
	interval = cmp.Or(p.CheckInterval, defaultCheckInterval)
	return interval, cmp.Or(p.OutageGrace, max(users.DefaultOutageGrace, interval))
}

// misplacedKeys reports the keys that are set but belong to the other kind of provider.
func (p *ProviderConfig) misplacedKeys() (list []error) {
	for _, k := range []struct {
		name           string
		directory, set bool
	}{
		{"issuer", false, p.Issuer != ""}, {"tenant_id", false, p.TenantID != ""},
		{"client_id", false, p.ClientID != ""}, {"client_secret_file", false, p.ClientSecretFile+p.ClientSecret != ""},
		{"scopes", false, len(p.Scopes) > 0}, {"allowed_domains", false, len(p.AllowedDomains) > 0},
		{"groups_claim", false, p.GroupsClaim != ""}, {"organisations", false, len(p.Organisations) > 0},
		{"urls", true, len(p.URLs) > 0}, {"bind_dn", true, p.BindDN != ""},
		{"bind_password_file", true, p.BindPasswordFile+p.BindPassword != ""}, {"base_dn", true, p.BaseDN != ""},
		{"user_filter", true, p.UserFilter != ""}, {"name_attributes", true, len(p.NameAttributes) > 0},
		{"id_attribute", true, p.IDAttribute != ""}, {"group_base_dn", true, p.GroupBaseDN != ""},
		{"group_filter", true, p.GroupFilter != ""}, {"timeout", true, p.Timeout != 0},
		{"check_interval", true, p.CheckInterval != 0}, {"outage_grace", true, p.OutageGrace != 0},
	} {
		if k.set && k.directory != p.isDirectory() {
			list = append(list, settingErrorf(k.name, "does not apply to the preset %q; remove it", p.Preset))
		}
	}
	return list
}

// directoryProblems reports the invalid values of the directory provider with the given index. Each message starts with
// the key.
func (c *SignInConfig) directoryProblems(index int) []error {
	p := &c.Providers[index]
	list := p.ldapConfig().Problems()
	bad := func(key, format string, args ...any) { list = append(list, settingErrorf(key, format, args...)) }
	if !providerNamePattern.MatchString(p.Name) {
		bad("name", "must have 1 to 32 lowercase letters, digits and hyphens")
	}
	if p.Tenant == "" {
		bad("tenant", "must name the tenant of the directory's users, such as default")
	}
	if p.BindPasswordFile+p.BindPassword == "" {
		missing := requiredFile("must name the file that holds the service account's password")
		list = append(list, inSetting("bind_password_file", missing))
	}
	for i := range c.Providers {
		switch other := &c.Providers[i]; {
		case i == index, i > index && other.isDirectory(): // reported once, for the later directory
		case other.Name == p.Name:
			bad("name", "another provider has the same name")
		case other.isDirectory() && other.Tenant == p.Tenant:
			bad("tenant", "the tenant already has a directory; list the servers of one directory in urls")
		}
	}
	switch interval, grace := p.checkPeriods(); {
	case interval < time.Second || interval > 24*time.Hour:
		bad("check_interval", "must be between 1s and 24h")
	case grace < interval:
		bad("outage_grace", "must be at least check_interval, which is %v", interval)
	}
	return list
}

// Directories returns the providers that are LDAP directories. It reads no file and contacts no server.
func (c *SignInConfig) Directories() ([]*users.DirectoryProvider, error) {
	var list []*users.DirectoryProvider
	for i, p := range c.Providers {
		if !p.isDirectory() {
			continue
		}
		servers, err := ldap.New(p.ldapConfig())
		if err != nil {
			return nil, inSetting(fmt.Sprintf("sign_in.providers[%d]", i), err)
		}
		d := &users.DirectoryProvider{Name: p.Name, Tenant: p.Tenant, Directory: servers, Rules: c.Rules()[p.Name]}
		d.CheckInterval, d.OutageGrace = p.checkPeriods()
		list = append(list, d)
	}
	return list, nil
}
