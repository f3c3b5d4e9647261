package auth

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"encoding/json/jsontext"
	"encoding/json/v2"
	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/jwks"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

const (
	// AccessLifetime is the lifetime of an access token. Longer-lived tokens are rejected, regardless of who signed
	// them.
	AccessLifetime = time.Hour
	// RefreshLifetime is the lifetime of an unused refresh token.
	RefreshLifetime = entity.RefreshLifetime
	// MaxTokenBytes is the maximum length of a token.
	MaxTokenBytes = 8 << 10

	issuer          = entity.TokenIssuer
	accessAudience  = "cryptoserve-api"
	refreshAudience = "cryptoserve-refresh"
	accessType      = "access"
	refreshType     = "refresh"
	// drillAudience marks the tokens of a recovery drill. A drill has production's signing keys, but neither its later
	// revocations nor its audit log, so production must reject them.
	drillAudience = "cryptoserve-drill"

	// leeway is the tolerated clock skew: how far a token issuer's clock may be ahead of this node's. It does not
	// extend a token's lifetime.
	leeway = authn.TokenLeeway
)

// claims holds the claims of an access or refresh token (RFC 7519 section 4).
type claims struct {
	Issuer    string      `json:"iss"`
	Subject   string      `json:"sub"` // application ID
	Audience  audience    `json:"aud"`
	IssuedAt  unixSeconds `json:"iat"`
	NotBefore unixSeconds `json:"nbf,omitzero"`
	ExpiresAt unixSeconds `json:"exp"`
	Type      string      `json:"type"`
	Tenant    string      `json:"tid"`
	ID        string      `json:"jti"`

	// These claims appear only in access tokens. A non-nil Contexts restricts the token to the listed encryption
	// contexts.
	Name        string   `json:"name,omitzero"`
	Team        string   `json:"team,omitzero"`
	Environment string   `json:"env,omitzero"`
	Contexts    []string `json:"contexts,omitzero"`

	// Family identifies the refresh token family. It is empty for an access token issued without a refresh token.
	Family string `json:"fam,omitzero"`
	// AfterSetback distinguishes a new access token from an expired one with the same dates, after the clock was set back.
	AfterSetback bool `json:"after_setback,omitzero"`

	keyID     string // from the header
	malformed bool   // a claim has the wrong type or range, so only Subject is reliable
}

// UnmarshalJSON rejects duplicate members and matches names case-sensitively. The JWT library uses encoding/json, which
// keeps the last duplicate and ignores case. Other mistakes are reported after the signature has verified.
func (c *claims) UnmarshalJSON(b []byte) error {
	type plain claims
	if c.malformed = json.Unmarshal(b, (*plain)(c)) != nil; !c.malformed {
		return nil
	}
	return json.Unmarshal(b, &struct {
		Subject *string `json:"sub"`
	}{&c.Subject})
}

// These methods implement jwt.Claims. A zero time is treated as missing.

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

// unixSeconds is a time in Unix seconds. It decodes a NumericDate (RFC 7519 section 2), truncating any fraction.
type unixSeconds int64

func (s unixSeconds) time() time.Time { return time.Unix(int64(s), 0) }

// maxSeconds is the latest accepted time claim: the end of the year 9999, in Unix seconds.
const maxSeconds = 253402300799

// UnmarshalJSON reads any JSON number from 0 to maxSeconds.
func (s *unixSeconds) UnmarshalJSON(b []byte) error {
	var n float64 // float64 represents all valid whole seconds exactly
	if err := json.Unmarshal(b, &n); err != nil {
		return err
	}
	if n < 0 || n > maxSeconds {
		return errClaims
	}
	*s = unixSeconds(n)
	return nil
}

// audience is the aud claim, which is a string or a list of strings (RFC 7519 section 4.1.3).
type audience []string

// MarshalJSON encodes a single audience as a string.
func (a audience) MarshalJSON() ([]byte, error) {
	if len(a) == 1 {
		return json.Marshal(a[0])
	}
	return json.Marshal([]string(a))
}

// UnmarshalJSON accepts a string or a list of strings.
func (a *audience) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '[' {
		return json.Unmarshal(b, (*[]string)(a))
	}
	*a = make(audience, 1)
	return json.Unmarshal(b, &(*a)[0])
}

// header holds the JOSE header members that are checked. Others are ignored (RFC 7515 section 4), including those that
// embed or refer to a key, because the key always comes from a stored record. No extensions are supported, so a token
// with "crit" is rejected.
type header struct {
	Algorithm string         `json:"alg"`
	Type      string         `json:"typ"`
	KeyID     string         `json:"kid"`
	Critical  jsontext.Value `json:"crit"`
}

// isJWT reports whether typ is an acceptable JWT type: empty (RFC 7519 section 5.1), "JWT" or "at+jwt" (RFC 9068
// section 2.1). The comparison ignores case and an "application/" prefix (RFC 7515 section 4.1.9).
func isJWT(typ string) bool {
	switch strings.TrimPrefix(strings.ToLower(typ), "application/") {
	case "jwt", "at+jwt":
		return true
	default:
		return typ == ""
	}
}

// Causes of authentication failure, for the audit log and tests. The client is not told the cause.
const (
	errMissing            fault.Cause = "no-token"        // no bearer token
	errMalformed          fault.Cause = "malformed-token" // not a well-formed token
	errAlgorithm          fault.Cause = "token-algorithm" // wrong algorithm or token type in the header
	errSignature          fault.Cause = "signature"
	errExpired            fault.Cause = "expired"
	errNotYetValid        fault.Cause = "not-yet-valid"
	errClaims             fault.Cause = "claims"       // wrong issuer, audience, type, tenant or lifetime
	errKeyID              fault.Cause = "key-id"       // kid is not one of the application's current keys
	errUnknownApplication fault.Cause = "application"  // the application is unknown or disabled
	errNoSession          fault.Cause = "session"      // the session is unknown or revoked
	errBadHeader          fault.Cause = "token-header" // duplicate member or critical extension
	errCertificateUsage   fault.Cause = "certificate-usage"
	errWeakKey            fault.Cause = "weak-key"
)

// Detail is the only message that a caller receives for a rejected credential, unless that is a workload's token or its
// signature has verified.
const Detail = "the credential is missing, invalid, expired or revoked"

var (
	errDisabled = usecase.ErrApplicationDisabled.Because(errUnknownApplication)
	errPastExp  = explained(errExpired, errTokenExpired, "the token has expired; obtain or sign a new one, and "+
		"compare the clock with the Date header")
)

// explained returns an error whose reason and message the caller receives. Use it only once a signature has verified.
func explained(cause, reason fault.Cause, message string) error {
	return &usecase.CredentialError{Reason: reason, Message: message, Cause: cause}
}

// IsUnknownCredential reports whether err means that this node has no record of a credential. The credential may still
// be valid if another node has just created it and this node has not yet applied that write.
func IsUnknownCredential(err error) bool {
	switch fault.CauseOf(err) {
	case errUnknownApplication, errKeyID, errNoSession, errUnknownIssuer, errWrongAudience, errUnknownKey,
		errNoBinding, errRoleRequired, authn.CauseTokenUnknown, authn.CauseTokenExpired, authn.CauseTokenRevoked:
		return true
	default:
		return false
	}
}

func unauthenticated(reason error) error {
	return fault.Wrap(fault.Unauthenticated, "authenticate", Detail, reason)
}

// unauthenticatedAs is like unauthenticated, for a credential that names app. app is nil if it is unknown.
func unauthenticatedAs(app *entity.Application, reason error) error {
	if app == nil {
		return unauthenticated(reason)
	}
	return fault.ForAccount(unauthenticated(reason),
		fault.Account{Tenant: app.Tenant, Kind: rbac.KindApplication.String(), Name: app.ID})
}

// expired returns the error for a credential of s that has expired.
func expired(s *rbac.Subject, reason error) error {
	return fault.ForAccount(unauthenticated(reason), fault.Account{Tenant: s.Tenant, Kind: s.Kind.String(), Name: s.ID})
}

// profile defines the required header and claims of one kind of token. It is immutable.
type profile struct {
	algorithms []string // accepted "alg" values, all naming the same algorithm
	audiences  []string // the first is that of new tokens
	kind       string
	lifetime   time.Duration
	parser     *jwt.Parser
	now        func() time.Time
}

func init() {
	jwt.RegisterSigningMethod(jwks.Ed25519, func() jwt.SigningMethod { return jwt.SigningMethodEdDSA })
}

// newProfile returns a profile that accepts any of the audiences, and issues tokens for the first.
func newProfile(
	method jwt.SigningMethod, kind string, lifetime time.Duration, now func() time.Time, audiences ...string,
) profile {
	algorithms := []string{method.Alg()}
	if method == jwt.SigningMethodEdDSA {
		algorithms = append(algorithms, jwks.Ed25519)
	}
	return profile{
		algorithms: algorithms, audiences: audiences, kind: kind, lifetime: lifetime, now: now,
		parser: jwt.NewParser(jwt.WithValidMethods([]string{method.Alg()}), jwt.WithStrictDecoding(),
			jwt.WithoutClaimsValidation()),
	}
}

// keyFunc returns the key for verifying a token's signature, given the token's key ID and the application that its
// still unverified subject names. profile.parse returns the function's errors unchanged.
type keyFunc func(keyID string, app *entity.Application) (any, error)

// parse verifies a token's format, signature and claims. Even on failure, it returns the application that the token
// names, if that exists. It returns the claims and explains an error only if the signature is valid.
func (p profile) parse(
	token string, find func(id string) *entity.Application, key keyFunc,
) (c *claims, app *entity.Application, err error) {
	if len(token) > MaxTokenBytes || !wellFormed(token) {
		return nil, nil, errMalformed
	}
	head, err := parseHeader(token)
	if err != nil {
		return nil, nil, err
	}
	if !slices.Contains(p.algorithms, head.Algorithm) || !isJWT(head.Type) {
		return nil, nil, errAlgorithm
	}
	c = new(claims)
	var keyErr error
	_, err = p.parser.ParseWithClaims(token, c, func(*jwt.Token) (k any, _ error) {
		keyErr = errUnknownApplication
		if app = find(c.Subject); app != nil {
			k, keyErr = key(head.KeyID, app)
		}
		return k, keyErr
	})
	switch {
	case keyErr != nil:
		return nil, app, keyErr
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return nil, app, errSignature
	case err != nil:
		return nil, app, errMalformed
	}
	c.keyID = head.KeyID
	return c, app, cmp.Or(p.checkClaims(c, app), p.checkTimes(c))
}

func (p profile) checkClaims(c *claims, app *entity.Application) error {
	switch {
	case c.malformed:
		return explained(errMalformed, errInvalidToken, "a claim of the token has the wrong type; iat, nbf and exp "+
			"must be numbers in Unix seconds, contexts a list of strings, and the others strings")
	case c.Issuer != issuer:
		return explained(errClaims, errInvalidToken, "the token has the wrong issuer; set iss to "+issuer)
	case !slices.ContainsFunc(p.audiences, func(a string) bool { return slices.Contains(c.Audience, a) }):
		return explained(errClaims, errWrongAudience, "the token has the wrong audience; aud must be "+p.audiences[0])
	case c.Tenant == "", c.Tenant != app.Tenant:
		return explained(errClaims, "wrong-tenant", "the token has the wrong tid; set it to the ID, not the name, "+
			"of the application's tenant")
	case c.Type != p.kind, p.kind == refreshType && c.Family == "":
		return explained(errClaims, errInvalidToken, "the token has the wrong type claim; it must be "+p.kind)
	case c.ID == "":
		return explained(errClaims, errInvalidToken, "the token has no jti claim; set it to a unique string")
	case c.IssuedAt == 0, c.ExpiresAt == 0:
		return explained(errClaims, errInvalidToken, "the token lacks iat or exp; set both in Unix seconds")
	}
	return nil
}

func (p profile) checkTimes(c *claims) error {
	now, start := p.now(), max(c.NotBefore, c.IssuedAt)
	// A refresh token issued while the clock was ahead must remain usable and revocable after the clock is corrected.
	// This is safe because only the appliance signs them, and the record of the token's family decides whether it is valid.
	if p.kind == refreshType {
		start = c.NotBefore
	}
	switch {
	case !now.Before(c.ExpiresAt.time()):
		return errPastExp
	case start.time().After(now.Add(leeway)):
		return explained(errNotYetValid, errTokenNotYetValid, fmt.Sprintf("the token's iat or nbf is over %v ahead "+
			"of the node's clock; backdate it, or correct the clock from the Date header", leeway))
	case c.ExpiresAt <= c.IssuedAt, c.ExpiresAt-c.IssuedAt > unixSeconds(p.lifetime/time.Second):
		return explained(errClaims, "invalid-lifetime", fmt.Sprintf("the token's exp must be 1 to %.0f seconds "+
			"after its iat; if you backdate iat, compute exp from it", p.lifetime.Seconds()))
	}
	return nil
}

// wellFormed reports whether a token consists of exactly three base64url parts (RFC 7515). The check is needed because
// Go's base64 decoder skips line breaks, so one token could otherwise be written in many ways.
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
