package signin

import (
	"slices"
	"strings"
	"unicode"
)

const (
	maxSubjectBytes = 255 // OpenID Connect Core 1.0 section 2
	maxEmailBytes   = 254 // RFC 5321 section 4.5.3.1.3
	maxNameBytes    = 256
	maxGroups       = 1000
	maxGroupBytes   = 256
)

// admit applies the provider's admission rules to a user and assigns their roles.
func (p *provider) admit(found *profile) (Identity, error) {
	if found.subject == "" || !isPrintable(found.subject, maxSubjectBytes) {
		return Identity{}, denied(CauseClaims)
	}
	if len(p.AllowedDomains) > 0 {
		if found.email == "" {
			return Identity{}, denied(CauseEmail)
		}
		domain, ok := emailDomain(found.email)
		if !ok || !slices.Contains(p.AllowedDomains, domain) {
			return Identity{}, denied(CauseDomain)
		}
	}
	if len(p.GitHubOrganizations) > 0 && !slices.ContainsFunc(p.GitHubOrganizations, func(org string) bool {
		return slices.Contains(found.groups, org)
	}) {
		return Identity{}, denied(CauseOrganization)
	}
	return Identity{
		Provider: p.Name, Tenant: p.Tenant, Issuer: p.Issuer, Subject: found.subject,
		Email: found.email, EmailVerified: found.email != "", Name: sanitizeName(found.name),
		Groups: found.groups, Roles: p.roles(found.groups),
	}, nil
}

// isUnmanaged reports whether a Google account belongs to none of the allowed domains, whatever its address. A personal
// account keeps a verified company address after its owner has left.
func (p *provider) isUnmanaged(found *profile) bool {
	isGoogle := p.Preset == Google || p.Issuer == googleIssuer
	return isGoogle && len(p.AllowedDomains) > 0 && !slices.Contains(p.AllowedDomains, asciiLower(found.hostedDomain))
}

// roles returns the sorted roles that the groups map to, or the default roles if there are none.
func (p *provider) roles(groups []string) []string {
	var roles []string
	for _, g := range groups {
		roles = append(roles, p.RoleMapping[g]...)
	}
	if len(roles) == 0 {
		roles = slices.Clone(p.DefaultRoles)
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

// emailDomain returns the lowercase domain of an email address. To avoid ambiguous parses, it accepts only
// "local@domain" in printable ASCII with a single "@".
func emailDomain(email string) (string, bool) {
	local, domain, found := strings.Cut(email, "@")
	if !found || local == "" || !isPrintable(email, maxEmailBytes) || strings.ContainsAny(email, " \"(),:;<>[\\]") {
		return "", false
	}
	domain = asciiLower(domain)
	return domain, domainPattern.MatchString(domain)
}

// isPrintable reports whether s is printable ASCII of at most limit bytes.
func isPrintable(s string, limit int) bool {
	if len(s) > limit {
		return false
	}
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' {
			return false
		}
	}
	return true
}

// sanitizeName makes a name safe to display: valid UTF-8, no control or format characters, at most maxNameBytes.
func sanitizeName(name string) string {
	var b strings.Builder
	for _, r := range strings.ToValidUTF8(name, "") {
		if !unicode.IsGraphic(r) {
			continue
		}
		if b.Len()+len(string(r)) > maxNameBytes {
			break
		}
		b.WriteRune(r)
	}
	return strings.TrimSpace(b.String())
}
