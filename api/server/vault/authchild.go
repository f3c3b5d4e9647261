package vault

import (
	"cmp"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine/service/authn"
)

const (
	reasonNarrower = "a token has all grants of its application; create another application for narrower access"
	reasonNetworks = "a token cannot be bound to a network"
)

// unsupportedTokenOptions lists the options that ask for a wider or narrower token than a child can be.
var unsupportedTokenOptions = []struct{ name, reason string }{
	{"no_parent", "a token cannot outlive its parent; issue one with 'cryptoserve app token create APPLICATION'"},
	{"period", "issue a periodic token with 'cryptoserve app token create APPLICATION --ttl DURATION'"},
	{"id", "the appliance generates every token"},
	{"num_uses", "uses are not counted; set a short ttl, or revoke the token after use"},
	{"no_default_policy", reasonNarrower},
	{"role_name", reasonNarrower},
	{"entity_alias", "a token belongs to the application of its parent"},
	{"bound_cidrs", reasonNetworks},
	{"token_bound_cidrs", reasonNetworks},
}

var notInDisplayName = regexp.MustCompile(`[^0-9A-Za-z]`)

func (a *Adapter) createToken(r *Request) error {
	b := &r.Body
	for _, o := range unsupportedTokenOptions {
		b.Reject(o.name, o.reason)
	}
	if kind := b.Text("type"); kind != "" && kind != tokenType {
		b.Fail("type", `must be "service"`)
	}
	checkTokenPolicies(b)
	spec := authn.ChildTokenSpec{
		Name: strings.TrimSuffix("token-"+notInDisplayName.ReplaceAllString(b.Text("display_name"), "-"), "-"),
		Meta: parseTokenMeta(b), TTL: cmp.Or(b.Duration("ttl"), b.Duration("lease")), MaxTTL: b.Duration("explicit_max_ttl"),
		Renewable: !b.Has("renewable") || b.Bool("renewable"),
	}
	if err := b.Err(); err != nil {
		return err
	}
	var token string
	token, spec.Hash = auth.NewOpaqueToken()
	own, err := a.Engine.Authn.CreateChildToken(r.Context(), r.Call, spec)
	if err != nil {
		return err
	}
	r.warnIfCapped(spec.TTL, own)
	return r.Auth(newTokenLease(token, own))
}

func (r *Request) warnIfCapped(requested time.Duration, own authn.OwnToken) {
	if own.Token.Child != nil && own.Remaining < requested {
		r.Warn("the TTL is capped at " + own.Remaining.String() + " by the limits of the token or its ancestors")
	}
}

// checkTokenPolicies accepts only the policy that every token has.
func checkTokenPolicies(b *Fields) {
	for _, name := range b.Texts("policies") {
		if name = strings.TrimSpace(name); name != "" && !strings.EqualFold(name, tokenPolicies[0]) {
			b.Fail("policies", `must be a subset of the parent's, which has only "default": `+reasonNarrower)
		}
	}
}

// parseTokenMeta is like Fields.TextMap, but also accepts numbers and booleans as values.
func parseTokenMeta(b *Fields) map[string]string {
	if b.Raw("meta") == nil {
		return nil
	}
	meta := map[string]string{}
	for _, m := range b.Object("meta").members {
		entry := Fields{parser: b.parser, members: []member{m}}
		if meta[string(m.name)] = entry.Text(string(m.name)); entry.Err() != nil || !utf8.Valid(m.name) {
			b.Fail("meta", "must be a JSON object whose values are short strings")
		}
	}
	return meta
}
