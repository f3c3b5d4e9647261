package auth

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/directory"
)

// Directory is where a credential is looked up.
type Directory interface {
	// Application returns the newest record of an application, or nil.
	Application(id string) *directory.Application
	// ApplicationByCertificate returns the newest record of the application with this SHA-256 of a certificate's
	// SubjectPublicKeyInfo, or nil.
	ApplicationByCertificate(hash [32]byte) *directory.Application
	// SessionSubject returns whose session it is, or nil when it is unknown, ended or its user disabled.
	SessionSubject(hash [32]byte) *rbac.Subject
}

// DefaultCacheEntries is how many verified access tokens are remembered.
const DefaultCacheEntries = 10_000

// VerifierConfig says what a Verifier works with.
type VerifierConfig struct {
	Directory Directory        // required
	Now       func() time.Time // nil means time.Now
	// CacheEntries bounds the remembered tokens. Zero means DefaultCacheEntries.
	CacheEntries int
}

// Verifier authenticates requests. Goroutines share it.
type Verifier struct {
	directory Directory
	now       func() time.Time
	access    profile
	// verified maps the SHA-256 of an access token to what it proved. Only good tokens get in, so nobody fills it with
	// forged ones. A hit takes no lock.
	verified *otter.Cache[[sha256.Size]byte, *rbac.Subject]
	recent   recentTokens
	// certified maps the SHA-256 of a client certificate to the subject that it proved, which is one and the same for all
	// its requests. It decides nothing.
	certified *otter.Cache[[sha256.Size]byte, *rbac.Subject]
}

// NewVerifier returns a Verifier.
func NewVerifier(c VerifierConfig) (*Verifier, error) {
	if c.Directory == nil {
		return nil, errors.New("auth: a Verifier needs a Directory")
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.CacheEntries == 0 {
		c.CacheEntries = DefaultCacheEntries
	}
	options := &otter.Options[[sha256.Size]byte, *rbac.Subject]{MaximumSize: c.CacheEntries}
	verified, err := otter.New(options)
	if err != nil {
		return nil, err
	}
	certified, err := otter.New(options)
	if err != nil {
		return nil, err
	}
	return &Verifier{
		directory: c.Directory,
		now:       c.Now,
		access:    newAccessProfile(c.Now),
		verified:  verified,
		certified: certified,
	}, nil
}

// Authenticate returns the subject that the value of an Authorization header proves: "Bearer" (in any case), a space and
// an access token or a session token (RFC 6750 section 2.1). Errors are fault.Unauthenticated.
func (v *Verifier) Authenticate(authorization string) (*rbac.Subject, error) {
	const scheme = "Bearer "
	if len(authorization) <= len(scheme) || !strings.EqualFold(authorization[:len(scheme)], scheme) {
		return nil, unauthenticated(errMissing)
	}
	token := authorization[len(scheme):]
	if strings.HasPrefix(token, SessionPrefix) {
		return v.session(token)
	}
	return v.Verify(token)
}

func (v *Verifier) session(token string) (*rbac.Subject, error) {
	hash, ok := HashSession(token)
	if !ok {
		return nil, unauthenticated(errMalformed)
	}
	s := v.directory.SessionSubject(hash)
	if s == nil {
		return nil, unauthenticated(errNoSession)
	}
	if !v.now().Before(s.Expires) {
		return nil, unauthenticated(errExpired)
	}
	return s, nil
}

// Verify returns the application that an access token proves. Errors are fault.Unauthenticated.
//
// A token that was good once is answered from memory until it expires: the engine compares the subject with the
// application's current record, its key id included, on every operation.
func (v *Verifier) Verify(token string) (*rbac.Subject, error) {
	if len(token) > MaxTokenBytes {
		return nil, unauthenticated(errMalformed)
	}
	now := v.now()
	if s := v.recent.get(token, now); s != nil {
		return s, nil
	}
	// The usual token fits the array, so that hashing it allocates nothing.
	var text [1 << 10]byte
	hash := sha256.Sum256(append(text[:0], token...))
	if s, ok := v.verified.GetIfPresent(hash); ok {
		if now.Before(s.Expires) {
			v.recent.put(token, s, now)
			return s, nil
		}
		v.verified.Invalidate(hash)
		v.recent.remove(token)
		return nil, unauthenticated(errExpired)
	}
	var app *directory.Application
	c, err := v.access.parse(token, func(keyID string, c *claims) (any, error) {
		app = v.directory.Application(c.Subject)
		if app != nil && app.Status != directory.Enabled {
			return nil, errUnknownApplication
		}
		return accessKey(app, keyID, c)
	})
	if err != nil {
		return nil, unauthenticated(err)
	}
	s := &rbac.Subject{
		Kind:            rbac.KindApplication,
		ID:              c.Subject,
		Tenant:          c.Tenant,
		Credential:      app.KeyID,
		Creator:         app.CreatedBy,
		IssuedAt:        int64(c.IssuedAt),
		AllowedContexts: c.Contexts,
		Expires:         c.ExpiresAt.time(),
		Token:           hash,
		Family:          c.Family,
	}
	v.verified.Set(hash, s)
	return s, nil
}

// newAccessProfile returns what access tokens must be.
func newAccessProfile(now func() time.Time) profile {
	return newProfile(jwt.SigningMethodEdDSA, accessAudience, accessType, AccessLifetime, now)
}

// accessKey returns the public key in the record of the application that the claims name; app is nil when there is none.
func accessKey(app *directory.Application, keyID string, c *claims) (any, error) {
	switch {
	case app == nil:
		return nil, errUnknownApplication
	case c.Tenant == "", c.Tenant != app.Tenant:
		return nil, errClaims
	case keyID == "", keyID != app.KeyID:
		return nil, errKeyID
	case len(app.PublicKey) != ed25519.PublicKeySize:
		return nil, errUnknownApplication
	default:
		return ed25519.PublicKey(app.PublicKey), nil
	}
}
