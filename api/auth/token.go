package auth

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/directory"
)

const (
	// AccessLifetime is how long an access token is good. A longer one is refused, whoever signed it.
	AccessLifetime = time.Hour
	// RefreshLifetime is how long a refresh token is good when it is not used.
	RefreshLifetime = directory.RefreshLifetime
	// MaxTokenBytes is the longest token that is looked at.
	MaxTokenBytes = 8 << 10

	issuer          = "cryptoserve"
	accessAudience  = "cryptoserve-api"
	refreshAudience = "cryptoserve-refresh"
	accessType      = "access"
	refreshType     = "refresh"

	// leeway is how far the clock of the node that issued a token may be ahead. It does not lengthen a token's life.
	leeway = iam.TokenLeeway
)

// claims are the claims of both kinds of token (RFC 7519 section 4).
type claims struct {
	Issuer    string      `json:"iss"`
	Subject   string      `json:"sub"` // application id
	Audience  audience    `json:"aud"`
	IssuedAt  unixSeconds `json:"iat"`
	NotBefore unixSeconds `json:"nbf,omitzero"`
	ExpiresAt unixSeconds `json:"exp"`
	Type      string      `json:"type"`
	Tenant    string      `json:"tid"`
	ID        string      `json:"jti"`

	// Access tokens only. Contexts narrows the token; nil does not.
	Name        string   `json:"name,omitzero"`
	Team        string   `json:"team,omitzero"`
	Environment string   `json:"env,omitzero"`
	Contexts    []string `json:"contexts,omitzero"`

	// Family is the family of refresh tokens that the token belongs to. An access token without one came with none.
	Family string `json:"fam,omitzero"`
}

// UnmarshalJSON refuses a member that appears twice and a name in other letters: encoding/json, which the JWT library
// uses, takes the last of several and ignores case.
func (c *claims) UnmarshalJSON(b []byte) error {
	type plain claims
	return json.Unmarshal(b, (*plain)(c))
}

// The methods that make claims a jwt.Claims. A time of zero counts as missing.

func (c *claims) GetExpirationTime() (*jwt.NumericDate, error) { return numericDate(c.ExpiresAt), nil }
func (c *claims) GetIssuedAt() (*jwt.NumericDate, error)       { return numericDate(c.IssuedAt), nil }
func (c *claims) GetNotBefore() (*jwt.NumericDate, error)      { return numericDate(c.NotBefore), nil }
func (c *claims) GetIssuer() (string, error)                   { return c.Issuer, nil }
func (c *claims) GetSubject() (string, error)                  { return c.Subject, nil }
func (c *claims) GetAudience() (jwt.ClaimStrings, error)       { return jwt.ClaimStrings(c.Audience), nil }

func numericDate(t unixSeconds) *jwt.NumericDate {
	if t == 0 {
		return nil
	}
	return jwt.NewNumericDate(t.time())
}

// unixSeconds is a time as Unix seconds. It reads a NumericDate (RFC 7519 section 2), which may have a fraction; that is cut off.
type unixSeconds int64

func (s unixSeconds) time() time.Time { return time.Unix(int64(s), 0) }

// maxSeconds is the end of the year 9999.
const maxSeconds = 253402300799

// UnmarshalJSON reads any JSON number from 0 to maxSeconds.
func (s *unixSeconds) UnmarshalJSON(b []byte) error {
	var n float64 // exact to the second for 285 million years
	if err := json.Unmarshal(b, &n); err != nil {
		return err
	}
	if n < 0 || n > maxSeconds {
		return errClaims
	}
	*s = unixSeconds(n)
	return nil
}

// audience is whom a token is for: a string, or a list of them (RFC 7519 section 4.1.3).
type audience []string

// MarshalJSON writes the form of a string for one.
func (a audience) MarshalJSON() ([]byte, error) {
	if len(a) == 1 {
		return json.Marshal(a[0])
	}
	return json.Marshal([]string(a))
}

// UnmarshalJSON reads either form.
func (a *audience) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '[' {
		return json.Unmarshal(b, (*[]string)(a))
	}
	*a = make(audience, 1)
	return json.Unmarshal(b, &(*a)[0])
}

// header holds what a token's header says that is looked at. Other members are ignored, as RFC 7515 section 4 demands: also those
// that bring or point to a key, since the key is always that of a record. No extension is understood, so "crit" refuses.
type header struct {
	Algorithm string         `json:"alg"`
	Type      string         `json:"typ"`
	KeyID     string         `json:"kid"`
	Critical  jsontext.Value `json:"crit"`
}

// isJWT reports whether a header's type is one that a JWT may have: none (RFC 7519 section 5.1), JWT, or that of an access token
// (RFC 9068 section 2.1). Media types are compared without case and may lack "application/" (RFC 7515 section 4.1.9).
func isJWT(typ string) bool {
	switch strings.TrimPrefix(strings.ToLower(typ), "application/") {
	case "jwt", "at+jwt":
		return true
	default:
		return typ == ""
	}
}

// Why a credential was refused: words for the audit log and the tests. The caller reads Detail alone.
const (
	errMissing            fault.Cause = "no-token"        // no bearer token
	errMalformed          fault.Cause = "malformed-token" // not a well-formed token
	errAlgorithm          fault.Cause = "token-algorithm" // wrong algorithm or token type in the header
	errSignature          fault.Cause = "signature"
	errExpired            fault.Cause = "expired"
	errNotYetValid        fault.Cause = "not-yet-valid"
	errClaims             fault.Cause = "claims"       // wrong issuer, audience, type, tenant or lifetime
	errKeyID              fault.Cause = "key-id"       // not the application's present key
	errUnknownApplication fault.Cause = "application"  // unknown or disabled
	errNoSession          fault.Cause = "session"      // unknown or ended
	errBadHeader          fault.Cause = "token-header" // a repeated member, or an extension that must be understood
	errCertificateUsage   fault.Cause = "certificate-usage"
)

// Detail is all that a caller learns about a credential that was refused.
const Detail = "the credential is missing, not valid or no longer valid"

// IsUnknownCredential reports whether a credential was refused because the records do not have it, or not any more: newer records may.
func IsUnknownCredential(err error) bool {
	switch fault.CauseOf(err) {
	case errUnknownApplication, errKeyID, errNoSession:
		return true
	default:
		return false
	}
}

func unauthenticated(reason error) error {
	return fault.Wrap(fault.Unauthenticated, "authenticate", Detail, reason)
}

// profile is one kind of token: what its header and claims must be. It is immutable.
type profile struct {
	algorithms []string // the registered names of one algorithm
	kind       string
	lifetime   time.Duration
	parser     *jwt.Parser
	now        func() time.Time
}

// algEd25519 is the fully specified name of EdDSA with Ed25519 (RFC 9864 section 2.2).
const algEd25519 = "Ed25519"

func init() {
	jwt.RegisterSigningMethod(algEd25519, func() jwt.SigningMethod { return jwt.SigningMethodEdDSA })
}

func newProfile(method jwt.SigningMethod, audience, kind string, lifetime time.Duration, now func() time.Time) profile {
	algorithms := []string{method.Alg()}
	if method == jwt.SigningMethodEdDSA {
		algorithms = append(algorithms, algEd25519)
	}
	options := []jwt.ParserOption{
		jwt.WithValidMethods([]string{method.Alg()}),
		jwt.WithIssuer(issuer),
		jwt.WithAudience(audience),
		jwt.WithExpirationRequired(),
		jwt.WithLeeway(leeway),
		jwt.WithStrictDecoding(),
		jwt.WithTimeFunc(now),
	}
	// A refresh token that was issued while the clock was ahead must still work, and be revocable, once the clock is
	// corrected. Only the appliance can sign one, and its family's record decides whether it is valid.
	if kind != refreshType {
		options = append(options, jwt.WithIssuedAt())
	}
	return profile{algorithms: algorithms, kind: kind, lifetime: lifetime, now: now, parser: jwt.NewParser(options...)}
}

// keyFunc returns the key that must have signed a token, given its key ID and its claims, which are not yet verified.
// Its errors reach the caller of parse unchanged.
type keyFunc func(keyID string, c *claims) (any, error)

// parse verifies everything about a token that needs no records. Its errors are reasons as above, or those of
// key.
func (p profile) parse(token string, key keyFunc) (*claims, error) {
	if len(token) > MaxTokenBytes || !wellFormed(token) {
		return nil, errMalformed
	}
	head, err := parseHeader(token)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(p.algorithms, head.Algorithm) || !isJWT(head.Type) {
		return nil, errAlgorithm
	}
	c := new(claims)
	var keyErr error
	_, err = p.parser.ParseWithClaims(token, c, func(*jwt.Token) (any, error) {
		var k any
		k, keyErr = key(head.KeyID, c)
		return k, keyErr
	})
	if keyErr != nil {
		return nil, keyErr
	}
	if err != nil {
		return nil, causeOf(err)
	}
	return c, p.check(c)
}

// check holds what the library does not: the token's type, a lifetime within bounds, and an expiry without leeway.
func (p profile) check(c *claims) error {
	switch {
	case c.Type != p.kind, c.ID == "", c.IssuedAt <= 0, c.ExpiresAt <= c.IssuedAt:
		return errClaims
	case c.ExpiresAt-c.IssuedAt > unixSeconds(p.lifetime/time.Second):
		return errClaims
	case !p.now().Before(c.ExpiresAt.time()):
		return errExpired
	default:
		return nil
	}
}

// wellFormed reports whether a token has three parts in the alphabet of RFC 7515. Go's base64 skips line breaks, which
// would give one token many spellings.
func wellFormed(token string) bool {
	dots := 0
	for i := range len(token) {
		switch b := token[i]; {
		case b == '.':
			dots++
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', b == '-', b == '_':
		default:
			return false
		}
	}
	return dots == 2
}

func parseHeader(token string) (header, error) {
	segment, _, _ := strings.Cut(token, ".")
	raw, err := base64.RawURLEncoding.Strict().DecodeString(segment)
	if err != nil {
		return header{}, errMalformed
	}
	var head header
	if err := json.Unmarshal(raw, &head); err != nil || head.Critical != nil {
		return header{}, errBadHeader
	}
	return head, nil
}

// causeOf maps the JWT library's errors to causes that quote nothing from the token.
func causeOf(err error) error {
	switch {
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return errSignature
	case errors.Is(err, jwt.ErrTokenExpired):
		return errExpired
	case errors.Is(err, jwt.ErrTokenNotValidYet), errors.Is(err, jwt.ErrTokenUsedBeforeIssued):
		return errNotYetValid
	case errors.Is(err, jwt.ErrTokenInvalidClaims):
		return errClaims
	default:
		return errMalformed
	}
}
