package signin

import (
	"maps"
	"slices"
	"strings"
)

// claims holds a user's claims from the ID token and the UserInfo endpoint.
type claims map[string]any

// lookup returns a claim by name or by dotted path, such as Keycloak's realm_access.roles. Names may themselves contain
// dots.
func (c claims) lookup(path string) any {
	if v, ok := c[path]; ok {
		return v
	}
	for i, r := range path {
		if inner, ok := c[path[:i]].(map[string]any); r == '.' && ok {
			if v := claims(inner).lookup(path[i+1:]); v != nil {
				return v
			}
		}
	}
	return nil
}

// isDistributed reports whether the provider has marked the named claim as omitted from the token. Providers do this
// with a distributed or aggregated claim (OpenID Connect Core 1.0 section 5.6.2). Entra ID also sends "hasgroups" in
// place of the groups claim if a user is in too many groups.
func (c claims) isDistributed(name string) bool {
	names, _ := c["_claim_names"].(map[string]any)
	_, named := names[name]
	return named || name == "groups" && c["hasgroups"] != nil && isTrue(c["hasgroups"])
}

// isTrue reports whether a Boolean claim is true. Entra ID and Amazon Cognito encode some as strings or numbers.
func isTrue(claim any) bool {
	switch claim {
	case true, "true", 1.0, "1":
		return true
	default:
		return false
	}
}

// parseGroups parses a groups claim, which is a string, a list of strings, or an object keyed by group name (Zitadel).
// Groups that match the "wanted" predicate are always kept. Other groups are dropped if the name is longer than
// maxGroupBytes or the result already has maxGroups entries.
func parseGroups(claim any, wanted func(string) bool) []string {
	var groups []string
	add := func(v any) {
		g, ok := v.(string)
		if ok && g != "" && (wanted(g) || len(g) <= maxGroupBytes && len(groups) < maxGroups) {
			groups = append(groups, g)
		}
	}
	switch claim := claim.(type) {
	case []any:
		for _, v := range claim {
			add(v)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(claim)) {
			if v := claim[name]; v != nil && v != false {
				add(name)
			}
		}
	default:
		add(claim)
	}
	return groups
}

// emailVerifiedClaim returns the name of the claim that marks the email address as verified. For Entra ID this is
// xms_edov, which indicates that ownership of the domain was verified. Entra ID has no email_verified claim, and the
// administrator of any Entra tenant can set any address.
func (p *ProviderConfig) emailVerifiedClaim() string {
	if p.Preset == Azure {
		return "xms_edov"
	}
	return "email_verified"
}

// missingClaims reports whether the claims needed for admission and role mapping are absent.
func (p *ProviderConfig) missingClaims(c claims) (groups, email bool) {
	groups = p.GroupsClaim != "" && c.lookup(p.GroupsClaim) == nil
	email = len(p.AllowedDomains) > 0 && (c["email"] == nil || c[p.emailVerifiedClaim()] == nil)
	return groups, email
}

// merge fills in claims that the ID token lacks from the UserInfo response. The "vouching" argument names the claim
// that marks the email address as verified, such as email_verified. That claim and the address are always taken from
// the same source, so that an unverified address cannot be paired with the other source's verification.
func (c claims) merge(info claims, vouching string) {
	if c["email"] == nil || c[vouching] == nil {
		delete(c, "email")
		delete(c, vouching)
	} else {
		info = maps.Clone(info)
		delete(info, "email")
		delete(info, vouching)
	}
	for name, value := range info {
		if _, ok := c[name]; !ok {
			c[name] = value
		}
	}
}

// displayName returns the user's name, or the empty string if the provider sends none.
func (c claims) displayName() string {
	for _, name := range []string{"name", "preferred_username"} {
		if s, _ := c[name].(string); strings.TrimSpace(s) != "" {
			return s
		}
	}
	return ""
}
