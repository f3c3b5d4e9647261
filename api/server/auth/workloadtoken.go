package auth

import (
	"encoding/base64"
	"slices"
	"strings"

	"encoding/json/jsontext"
	"encoding/json/v2"

	"cryptoserve/engine/record/entity"
)

const spiffeScheme = "spiffe://"

// workloadToken is a parsed JWT of an external issuer. Parsing does not verify it.
type workloadToken struct {
	text    string
	header  header
	payload jsontext.Value
	claims  workloadClaims

	signedBy  map[string]bool // result of each signature verification, by public key
	exhausted bool            // whether the token needs more than maxKeyAttempts verifications
}

// workloadClaims holds the registered claims that every workload token is checked for.
type workloadClaims struct {
	Issuer    string      `json:"iss"`
	Subject   string      `json:"sub"`
	Audience  audience    `json:"aud"`
	IssuedAt  unixSeconds `json:"iat"`
	NotBefore unixSeconds `json:"nbf"`
	ExpiresAt unixSeconds `json:"exp"`
}

// parseWorkloadToken returns nil unless text is a well-formed JWT that names an issuer other than the appliance.
// Duplicate members are rejected at every depth.
func parseWorkloadToken(text string) *workloadToken {
	if len(text) > MaxTokenBytes || !wellFormed(text) {
		return nil
	}
	t := &workloadToken{text: text, signedBy: map[string]bool{}}
	var err error
	if t.header, err = parseHeader(text); err != nil {
		return nil
	}
	if t.payload, err = base64.RawURLEncoding.Strict().DecodeString(strings.Split(text, ".")[1]); err != nil {
		return nil
	}
	if json.Unmarshal(t.payload, &t.claims) != nil {
		return nil
	}
	// A JWT-SVID needs no iss claim. The trust domain of its subject then identifies the issuer.
	if id, ok := strings.CutPrefix(t.claims.Subject, spiffeScheme); ok && t.claims.Issuer == "" {
		domain, _, _ := strings.Cut(id, "/")
		t.claims.Issuer = spiffeScheme + domain
	}
	if t.claims.Issuer == "" || t.claims.Issuer == issuer {
		return nil
	}
	return t
}

// matches reports whether the token's subject and claims satisfy a binding.
func (t *workloadToken) matches(b *entity.WorkloadBinding) bool {
	if !b.MatchesSubject(t.claims.Subject) {
		return false
	}
	for _, c := range b.Claims {
		if !hasValue(t.claim(c.Pointer), c.Value) {
			return false
		}
	}
	return true
}

// claim returns the object member at a JSON Pointer, or nil.
func (t *workloadToken) claim(pointer string) jsontext.Value {
	value := t.payload
	for name := range jsontext.Pointer(pointer).Tokens() {
		var members map[string]jsontext.Value
		if json.Unmarshal(value, &members) != nil {
			return nil
		}
		value = members[name]
	}
	return value
}

// hasValue reports whether a claim equals want or, if it is an array, contains it. Numbers and booleans are compared as
// they are written in the token.
func hasValue(claim jsontext.Value, want string) bool {
	equal := func(v jsontext.Value) bool {
		switch v.Kind() {
		case '"':
			var text string
			return json.Unmarshal(v, &text) == nil && text == want
		case '0', 't', 'f':
			return string(v) == want
		default:
			return false
		}
	}
	var items []jsontext.Value
	return equal(claim) || json.Unmarshal(claim, &items) == nil && slices.ContainsFunc(items, equal)
}
