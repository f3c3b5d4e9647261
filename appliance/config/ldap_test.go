package config

import (
	"strings"
	"testing"
	"time"
)

func TestDirectoryProviderProblems(t *testing.T) {
	type section = *SignInConfig
	for i, test := range []struct {
		key    string // empty: valid
		change func(section, *ProviderConfig)
	}{
		{"", func(section, *ProviderConfig) {}},
		{"", func(_ section, p *ProviderConfig) { p.Preset, p.CheckInterval = "active-directory", 2*time.Hour }},
		{"[0].name", func(_ section, p *ProviderConfig) { p.Name = "Corp AD" }},
		{"[0].tenant", func(_ section, p *ProviderConfig) { p.Tenant = "" }},
		{"[0].urls", func(_ section, p *ProviderConfig) { p.URLs = nil }},
		{"[0].issuer", func(_ section, p *ProviderConfig) { p.Issuer = "ldaps://dc1" }},
		{"[0].bind_password_file", func(_ section, p *ProviderConfig) { p.BindPasswordFile = "" }},
		{"[0].check_interval", func(_ section, p *ProviderConfig) { p.CheckInterval = -time.Second }},
		{"[0].outage_grace", func(_ section, p *ProviderConfig) { p.OutageGrace = time.Minute }},
		{"[0].default_roles", func(_ section, p *ProviderConfig) { p.DefaultRoles = []string{"operator"} }},
		{"[1].name", func(c section, p *ProviderConfig) { c.Providers = append(c.Providers, *p) }},
		{"[1].tenant", func(c section, p *ProviderConfig) {
			c.Providers = append(c.Providers, *p)
			c.Providers[1].Name = "second"
		}},
	} {
		c := &SignInConfig{Providers: []ProviderConfig{{
			Name: "corp", Preset: "ldap", Tenant: "default", URLs: []string{"ldaps://dc1"}, BindDN: "cn=svc,dc=corp",
			BindPasswordFile: "/etc/cryptoserve/ldap.password", BaseDN: "dc=corp", DefaultRoles: []string{"viewer"},
		}}}
		test.change(c, &c.Providers[0])
		var keys []string
		for _, err := range c.problems() {
			key, _, _ := strings.Cut(err.Error(), ":")
			keys = append(keys, strings.TrimPrefix(key, "sign_in.providers"))
		}
		if got := strings.Join(keys, " "); got != test.key {
			t.Errorf("case %d: problems with %q, want %q", i, got, test.key)
		}
	}
}
