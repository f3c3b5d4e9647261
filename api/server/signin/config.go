package signin

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/sensitive"
)

// Preset identifies a type of identity provider.
type Preset string

// Supported presets.
const (
	GitHub Preset = "github"
	Google Preset = "google"
	Azure  Preset = "azure"
	Okta   Preset = "okta"
	OIDC   Preset = "oidc"
)

const (
	googleIssuer = "https://accounts.google.com"
	azureHost    = "https://login.microsoftonline.com/"
	// azureConsumerTenant is the tenant of all personal Microsoft accounts, which no organization manages.
	azureConsumerTenant = "9188040d-6c67-4c5b-b112-36a304b66dad"
	githubIssuer        = "https://github.com"
)

// Server returns the URL of the preset's default server, or "" if it has none.
func (p Preset) Server() string {
	return map[Preset]string{Google: googleIssuer, Azure: azureHost, GitHub: githubIssuer}[p]
}

// KeyBytes is the length of the cookie encryption key.
const KeyBytes = 32

// DefaultTimeout is the default time limit for the provider requests of one Begin or Finish call, taken together.
const DefaultTimeout = 10 * time.Second

// DefaultUsedStates is the default capacity of the replay cache for OAuth state values.
const DefaultUsedStates = 1 << 16

// GitHubEndpoints overrides GitHub's endpoint URLs. If it is empty, the URLs are derived from the configured issuer. If
// it is set, the origin of the Authorize URL becomes the issuer of each Identity, so that accounts on that server
// cannot be mistaken for github.com accounts.
type GitHubEndpoints struct {
	Authorize string // ".../login/oauth/authorize"
	Token     string // ".../login/oauth/access_token"
	API       string // base URL, to which paths such as "/user" are appended
}

// ProviderConfig configures an identity provider and its admission rules.
type ProviderConfig struct {
	// Name identifies the provider in URL paths. It has at most 32 lowercase letters, digits and hyphens.
	Name string
	// DisplayName is shown to users. It defaults to the preset's name, or to Name.
	DisplayName string
	Preset      Preset
	// Issuer is the provider's issuer URL. The okta and oidc presets require it. The google and azure presets have a
	// fixed issuer, although tests can substitute a loopback address. For the github preset it is the URL of a GitHub
	// Enterprise server, or empty for github.com.
	Issuer string
	// TenantID is the GUID of the Azure tenant. Multi-tenant values such as "common" are rejected.
	TenantID     string
	ClientID     string
	ClientSecret sensitive.Bytes
	// CurrentClientSecret, if set, is called for each login and replaces ClientSecret, so that it can be rotated.
	CurrentClientSecret func() string
	// Scopes lists scopes to request in addition to the required ones.
	Scopes []string
	// AllowedDomains, if not empty, admits only users with a verified email address in one of these exact domains.
	AllowedDomains []string
	// GroupsClaim is the optional name or dotted path of the claim that lists the user's groups, as a string, a list or
	// an object keyed by group name. For GitHub, the groups are always the user's organizations, in lowercase.
	GroupsClaim string
	// RoleMapping maps groups to roles.
	RoleMapping map[string][]string
	// DefaultRoles are assigned to users who get no roles from RoleMapping. It may be empty.
	DefaultRoles []string
	// Tenant is the name of the tenant that the provider's users belong to.
	Tenant string
	// GitHubOrganizations, if not empty, admits only members of one of these organizations.
	GitHubOrganizations []string
	GitHubEndpoints     GitHubEndpoints
	// RootCAs verifies the provider's TLS certificate. If nil, the system roots are used.
	RootCAs *x509.CertPool
	// Ready, if set, is called before each request, and its error fails the request. RootCAs is used only afterward.
	Ready func() error
}

// Config configures a SignIn.
type Config struct {
	Providers []ProviderConfig
	// Key encrypts the cookies. It must be KeyBytes long and the same on all nodes. The caller must not destroy it
	// while the SignIn is in use.
	Key sensitive.Bytes
	// Callback returns the HTTPS redirect URL on this node for a provider. It is required.
	Callback func(provider string) string
	// Loopback relaxes validation for loopback addresses, for tests. It allows plain HTTP and lets the google and azure
	// presets use a custom issuer.
	Loopback bool
	// FIPS decides whether ID tokens that are signed with weak keys are rejected.
	FIPS algs.Mode
	// Now is the clock. Nil means time.Now.
	Now func() time.Time
	// Timeout limits provider requests. Zero means DefaultTimeout.
	Timeout time.Duration
	// UsedStates is the capacity of the cache of used OAuth state values, which prevents replays. Zero means
	// DefaultUsedStates. Unexpired entries are never evicted, so sign-ins are rejected while the cache is full.
	UsedStates int
}

var (
	namePattern   = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`)
	guidPattern   = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$`)
	domainPattern = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)
	scopePattern  = regexp.MustCompile(`^[!#-\[\]-~]+$`) // RFC 6749 section 3.3
	// azureMultiTenantIssuer matches the issuers that Azure shares between tenants.
	azureMultiTenantIssuer = regexp.MustCompile(`^https://[^/]*microsoftonline[^/]*/(common|organizations|consumers)(/|$)`)
)

// ProviderError is a problem with the configuration of one provider.
type ProviderError struct {
	Name string
	Err  error
}

func (e *ProviderError) Error() string { return fmt.Sprintf("provider %q: %v", e.Name, e.Err) }
func (e *ProviderError) Unwrap() error { return e.Err }

// normalize returns a validated copy of the configuration with the preset's defaults applied. The error joins all
// problems found and contains no secrets.
func (p ProviderConfig) normalize(loopback bool) (ProviderConfig, error) {
	var problems []error
	report := func(err error) { problems = append(problems, &ProviderError{p.Name, err}) }
	bad := func(key, format string, args ...any) { report(settingError{key, fmt.Errorf(format, args...)}) }

	if !namePattern.MatchString(p.Name) {
		bad("name", "the name must have at most 32 lowercase letters, digits and hyphens")
	}
	if p.ClientID == "" {
		bad("client_id", "the client ID is missing")
	}
	if p.ClientSecret.Len() == 0 {
		bad("client_secret", "the client secret is missing")
	}
	if p.Tenant == "" {
		bad("tenant", "the tenant is missing")
	}
	if p.Preset != GitHub && (len(p.GitHubOrganizations) > 0 || p.GitHubEndpoints != GitHubEndpoints{}) {
		bad("organisations", "GitHub settings are allowed only with the github preset")
	}
	if p.Preset != Azure && p.TenantID != "" {
		bad("tenant_id", "a tenant ID is allowed only with the azure preset")
	}
	if err := p.applyPreset(loopback); err != nil {
		report(err)
	}
	p.AllowedDomains = asciiLowerAll(p.AllowedDomains)
	for _, d := range p.AllowedDomains {
		if !domainPattern.MatchString(d) {
			bad("allowed_domains", "the allowed domain %q is not a domain name", d)
		}
	}
	for _, s := range p.Scopes {
		if !scopePattern.MatchString(s) {
			bad("scopes", "the scope %q is invalid", s)
		}
	}
	mapping := make(map[string][]string, len(p.RoleMapping))
	for group, roles := range p.RoleMapping {
		if group == "" || len(roles) == 0 || slices.Contains(roles, "") {
			bad("role_mapping", "the role mapping has an empty group or role")
		}
		if p.Preset == GitHub {
			group = asciiLower(group)
		}
		mapping[group] = append(mapping[group], roles...)
	}
	if slices.Contains(p.DefaultRoles, "") {
		bad("default_roles", "a default role is empty")
	}
	if len(mapping) > 0 && p.Preset != GitHub && p.GroupsClaim == "" {
		bad("groups_claim", "a role mapping requires a groups claim")
	}
	p.RoleMapping, p.DefaultRoles, p.Scopes = mapping, slices.Clone(p.DefaultRoles), slices.Clone(p.Scopes)
	return p, errors.Join(problems...)
}

// applyPreset validates the preset-specific settings and fills in their defaults.
func (p *ProviderConfig) applyPreset(loopback bool) error {
	display := p.Name
	var err error
	switch p.Preset {
	case GitHub:
		display = "GitHub"
		err = p.applyGitHubPreset(loopback)
	case Google:
		display = "Google"
		err = p.setFixedIssuer(googleIssuer, loopback)
	case Azure:
		display = "Microsoft"
		if !guidPattern.MatchString(p.TenantID) || p.TenantID == azureConsumerTenant {
			return settingError{"tenant_id", errors.New("the azure preset requires an organization's tenant ID as a lowercase GUID")}
		}
		err = p.setFixedIssuer(azureHost+p.TenantID+"/v2.0", loopback)
	case Okta, OIDC:
		if p.Preset == Okta {
			display = "Okta"
		}
		if err = checkURL(p.Issuer, loopback); err != nil {
			err = settingError{"issuer", fmt.Errorf("the issuer %w", err)}
		} else if strings.ContainsAny(p.Issuer, "{}%") || azureMultiTenantIssuer.MatchString(p.Issuer) {
			err = settingError{"issuer", errors.New("the issuer must be a fixed, single-tenant URL")}
		}
	default:
		return settingError{"preset", errors.New("the preset must be github, google, azure, okta, oidc, ldap or active-directory")}
	}
	if p.DisplayName == "" {
		p.DisplayName = display
	}
	return err
}

// setFixedIssuer sets the issuer of a preset whose issuer is fixed. Tests may override it with a loopback address.
func (p *ProviderConfig) setFixedIssuer(issuer string, loopback bool) error {
	switch {
	case p.Issuer == "" || p.Issuer == issuer:
		p.Issuer = issuer
		return nil
	case loopback && isLoopback(p.Issuer):
		return checkURL(p.Issuer, true)
	default:
		return settingError{"issuer", errors.New("this preset has a fixed issuer, which cannot be overridden")}
	}
}

func (p *ProviderConfig) applyGitHubPreset(loopback bool) error {
	if p.GroupsClaim != "" {
		return settingError{"groups_claim", errors.New("the github preset does not support a groups claim; it uses organizations as groups")}
	}
	api, err := p.resolveGitHubServer(loopback)
	if err != nil {
		return err
	}
	p.GitHubOrganizations = asciiLowerAll(p.GitHubOrganizations)
	if slices.Contains(p.GitHubOrganizations, "") {
		return settingError{"organisations", errors.New("a GitHub organization name is empty")}
	}
	e := &p.GitHubEndpoints
	if *e == (GitHubEndpoints{}) {
		*e = GitHubEndpoints{
			Authorize: p.Issuer + "/login/oauth/authorize", Token: p.Issuer + "/login/oauth/access_token", API: api,
		}
		return nil
	}
	for _, text := range []string{e.Authorize, e.Token, e.API} {
		if err := checkURL(text, loopback); err != nil {
			return fmt.Errorf("a GitHub endpoint %w", err)
		}
	}
	u, err := url.Parse(e.Authorize)
	if err != nil {
		return errors.New("a GitHub endpoint is not a URL")
	}
	p.Issuer = u.Scheme + "://" + u.Host
	e.API = strings.TrimSuffix(e.API, "/")
	return nil
}

// resolveGitHubServer sets the issuer and returns the base URL of GitHub's REST API: https://api.HOST for github.com
// and ghe.com, or https://HOST/api/v3 for a GitHub Enterprise server.
func (p *ProviderConfig) resolveGitHubServer(loopback bool) (api string, err error) {
	p.Issuer = strings.TrimSuffix(cmp.Or(p.Issuer, githubIssuer), "/")
	if err := checkURL(p.Issuer, loopback); err != nil {
		return "", settingError{"issuer", fmt.Errorf("the issuer %w", err)}
	}
	u, err := url.Parse(p.Issuer)
	switch {
	case err != nil || u.Path != "":
		return "", settingError{"issuer", errors.New("the issuer of a GitHub Enterprise server must have the form https://HOST")}
	case u.Host == "github.com" || strings.HasSuffix(u.Host, ".ghe.com"):
		return "https://api." + u.Host, nil
	default:
		return p.Issuer + "/api/v3", nil
	}
}

// checkURL requires an absolute HTTPS URL without user information, query or fragment. If loopback is true, it also
// allows HTTP on loopback addresses.
func checkURL(text string, loopback bool) error {
	if strings.Contains(text, "?") {
		return errors.New("must not have a query string")
	}
	return checkEndpoint(text, loopback)
}

// checkEndpoint is like checkURL but allows a query, which some authorization endpoints have (RFC 6749 section 3.1).
func checkEndpoint(text string, loopback bool) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || u.Opaque != "":
		return errors.New("is not an absolute URL")
	case u.User != nil || strings.Contains(text, "#"):
		return errors.New("must not have user information or a fragment")
	case u.Scheme == "https" || u.Scheme == "http" && loopback && isLoopback(text):
		return nil
	default:
		return errors.New("is not an https URL")
	}
}

// isLoopback reports whether the host of a URL is localhost or a loopback address.
func isLoopback(text string) bool {
	u, err := url.Parse(text)
	if err != nil {
		return false
	}
	if u.Hostname() == "localhost" {
		return true
	}
	addr, err := netip.ParseAddr(u.Hostname())
	return err == nil && addr.IsLoopback()
}

// asciiLower converts only the ASCII letters of s to lowercase. Unicode case folding would conflate distinct
// characters, such as the Kelvin sign and k.
func asciiLower(s string) string {
	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}

func asciiLowerAll(list []string) []string {
	out := make([]string, 0, len(list))
	for _, s := range list {
		out = append(out, asciiLower(s))
	}
	return out
}

// settingError is a problem with one setting of a provider.
type settingError struct {
	key string
	error
}

// Setting returns the setting's key in the node's configuration, such as client_id.
func (e settingError) Setting() string { return e.key }

func (e settingError) Unwrap() error { return e.error }
