package config

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api"
	"cryptoserve/api/passkey"
	"cryptoserve/api/signin"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/secret"
)

// SignInConfig configures single sign-on and passkeys.
type SignInConfig struct {
	// BaseURL is what browsers reach the API under, such as https://keys.example.org. Providers send people back to
	// BaseURL/auth/callback/NAME. It is needed with a provider, and for passkeys, which are made for its DNS name.
	BaseURL   string           `yaml:"base_url"`
	Providers []ProviderConfig `yaml:"providers"`
}

// ProviderConfig configures an identity provider.
type ProviderConfig struct {
	// Name stands in paths: lower-case letters, digits and hyphens, at most 32.
	Name string `yaml:"name"`
	// Preset is github, google, azure, okta or oidc.
	Preset string `yaml:"preset"`
	// Issuer is for okta and oidc, and for github the address of a GitHub Enterprise server; TenantID is for azure.
	Issuer   string `yaml:"issuer"`
	TenantID string `yaml:"tenant_id"`
	// CAFile holds the certificates, in PEM, that the provider's certificate leads to; empty means the system's.
	CAFile   string `yaml:"ca_file"`
	ClientID string `yaml:"client_id"`
	// ClientSecretFile holds the client secret on one line. Only its owner may read it.
	ClientSecretFile string   `yaml:"client_secret_file"`
	Scopes           []string `yaml:"scopes"`
	// AllowedDomains, unless empty, lets in only people with a verified e-mail address at exactly one of these.
	AllowedDomains []string `yaml:"allowed_domains"`
	// GroupsClaim is the claim with a person's groups, or a dotted path such as realm_access.roles; RoleMapping gives
	// roles to their members. With a mapping the provider alone decides about the roles of its people, at each sign-in.
	GroupsClaim string              `yaml:"groups_claim"`
	RoleMapping map[string][]string `yaml:"role_mapping"`
	// DefaultRoles are for those to whom the mapping gives nothing. Empty means that they need an invitation.
	DefaultRoles []string `yaml:"default_roles"`
	// ApplianceRoles lets the provider give the roles operator, auditor and backup too.
	ApplianceRoles bool `yaml:"appliance_roles"`
	// Tenant is the name of the tenant that its people belong to.
	Tenant string `yaml:"tenant"`
	// Organisations, unless empty, lets in only members of one of these GitHub organisations.
	Organisations []string `yaml:"organisations"`
}

// problems reports all invalid values in the sign_in section.
func (c *SignInConfig) problems() []error {
	var list []error
	bad := func(format string, args ...any) { list = append(list, fmt.Errorf("sign_in."+format, args...)) }
	if len(c.Providers) == 0 && c.BaseURL == "" {
		return nil
	}
	if u, err := url.Parse(c.BaseURL); err != nil || u.Scheme != "https" || u.Host == "" ||
		c.BaseURL != "https://"+u.Host {
		bad("base_url: must have the form https://HOST[:PORT], without a trailing slash")
	}
	for i := range c.Providers {
		p := &c.Providers[i]
		place := fmt.Sprintf("providers[%d]", i)
		if p.ClientSecretFile == "" {
			bad("%s.client_secret_file: must name the file that holds the client secret", place)
		}
		roles := slices.Clone(p.DefaultRoles)
		for _, mapped := range p.RoleMapping {
			roles = append(roles, mapped...)
		}
		slices.Sort(roles)
		for _, role := range slices.Compact(roles) {
			switch r := directory.Role(role); {
			case !slices.Contains(directory.Roles, r):
				bad("%s: unknown role %q", place, role)
			case !p.ApplianceRoles &&
				slices.Contains([]directory.Role{directory.Operator, directory.Auditor, directory.Backup}, r):
				bad("%s: the role %s requires appliance_roles: true", place, role)
			}
		}
	}
	stand := secret.New([]byte("stands for a key and for secrets")) // placeholder of key length, 32 bytes
	defer stand.Destroy()
	if _, err := c.build(stand,
		func(*ProviderConfig) (secret.Bytes, *x509.CertPool, error) { return stand, nil, nil }); err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			bad("%s", strings.TrimPrefix(line, "signin: "))
		}
	}
	return list
}

// fileProblems reports the provider files that are missing or unusable.
func (c *SignInConfig) fileProblems() []error {
	var list []error
	for i := range c.Providers {
		p := &c.Providers[i]
		if p.ClientSecretFile == "" {
			continue // reported by problems
		}
		key, _, err := p.readFiles()
		key.Destroy()
		if err != nil {
			list = append(list, fmt.Errorf("sign_in.providers[%d]: %w", i, err))
		}
	}
	return list
}

// readFiles reads the provider's client secret and CA certificates.
func (p *ProviderConfig) readFiles() (secret.Bytes, *x509.CertPool, error) {
	clientSecret, err := host.ReadSecret(p.ClientSecretFile, "client secret")
	if err != nil || p.CAFile == "" {
		return clientSecret, nil, err
	}
	pool, err := host.ReadCertPool(p.CAFile)
	if err != nil {
		return clientSecret, nil, fmt.Errorf("ca_file: %w", err)
	}
	return clientSecret, pool, nil
}

// build constructs the providers, calling files to obtain the client secret and CA pool of each.
func (c *SignInConfig) build(
	key secret.Bytes, files func(*ProviderConfig) (secret.Bytes, *x509.CertPool, error),
) (*signin.SignIn, error) {
	cfg := signin.Config{
		Key: key, Callback: func(provider string) string { return c.BaseURL + api.CallbackPath + provider },
	}
	for i := range c.Providers {
		p := &c.Providers[i]
		clientSecret, roots, err := files(p)
		if err != nil {
			return nil, fmt.Errorf("sign_in.providers[%d]: %w", i, err)
		}
		cfg.Providers = append(cfg.Providers, signin.ProviderConfig{
			Name: p.Name, Preset: signin.Preset(p.Preset), Issuer: p.Issuer, TenantID: p.TenantID, ClientID: p.ClientID,
			ClientSecret: clientSecret, Scopes: p.Scopes, AllowedDomains: p.AllowedDomains, GroupsClaim: p.GroupsClaim,
			RoleMapping: p.RoleMapping, DefaultRoles: p.DefaultRoles, Tenant: p.Tenant,
			GitHubOrganizations: p.Organisations, RootCAs: roots,
		})
	}
	return signin.New(cfg)
}

// Rules returns, by provider name, which role assignments each provider controls.
func (c *SignInConfig) Rules() map[string]iam.ProviderRules {
	rules := make(map[string]iam.ProviderRules, len(c.Providers))
	for _, p := range c.Providers {
		rules[p.Name] = iam.ProviderRules{ManagesRoles: len(p.RoleMapping) > 0, ApplianceRoles: p.ApplianceRoles}
	}
	return rules
}

// RelyingPartyID returns the WebAuthn relying party ID for passkeys, or "" if BaseURL is unset or has an IP address as
// its host.
func (c *SignInConfig) RelyingPartyID() string {
	id, err := passkey.ID(c.BaseURL)
	if err != nil {
		return ""
	}
	return id
}

// Open reads the providers' files and returns the providers. key protects the state that browsers keep for them.
func (c *SignInConfig) Open(key secret.Bytes) (*signin.SignIn, error) {
	return c.build(key, (*ProviderConfig).readFiles)
}
