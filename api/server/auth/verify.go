package auth

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/memcache"
)

// Directory looks up the records that credentials refer to.
type Directory interface {
	// Application returns the current record of an application, or nil.
	Application(id string) *entity.Application
	// ApplicationByCertificate returns the application whose client certificate has the given SubjectPublicKeyInfo
	// SHA-256 hash, or nil.
	ApplicationByCertificate(hash [32]byte) *entity.Application
	// SessionSubject returns a session's subject, or nil if the session is unknown or has ended, or its user is
	// disabled.
	SessionSubject(hash [32]byte) *rbac.Subject
	// IdleSessionSubject is like SessionSubject, but does not postpone the session's idle timeout.
	IdleSessionSubject(hash [32]byte) *rbac.Subject
	// OpaqueSubject and SecretIDSubject return the subject of a valid opaque token or AppRole secret ID.
	OpaqueSubject(hash [32]byte) (*rbac.Subject, error)
	SecretIDSubject(hash [32]byte) (*rbac.Subject, error)
}

// DefaultCacheEntries is the default size of the verified token cache.
const DefaultCacheEntries = 10_000

// VerifierConfig configures a Verifier.
type VerifierConfig struct {
	Directory Directory        // required
	Now       func() time.Time // nil means time.Now
	// Revived is clock.Guard.Revived. If it is nil, Now is trusted.
	Revived func(issuedAt, expiresAt int64) bool
	// CacheEntries limits the number of cached tokens. Zero means DefaultCacheEntries.
	CacheEntries int
	// Workloads enables the tokens of trusted issuers. If it is nil, they are rejected.
	Workloads *WorkloadConfig
	// Drill also accepts the access tokens of a recovery drill.
	Drill bool
	// FIPS decides whether client certificates with weak keys are rejected.
	FIPS algs.Mode
}

// Verifier authenticates requests. It is safe for concurrent use.
type Verifier struct {
	directory Directory
	now       func() time.Time
	revived   func(issuedAt, expiresAt int64) bool
	access    profile
	fips      algs.Mode
	workloads *workloadVerifier // nil if disabled
	// verified caches subjects by the SHA-256 of their access token. Only valid tokens are added, so forged ones cannot
	// fill the cache. Hits are lock-free.
	verified memcache.Cache[[sha256.Size]byte, *rbac.Subject]
	recent   recentTokens
	// certified caches subjects by the SHA-256 of their client certificate, so that all requests with the same
	// certificate share one *rbac.Subject. The certificate is still fully checked on a cache hit.
	certified memcache.Cache[[sha256.Size]byte, *rbac.Subject]
}

// NewVerifier returns a Verifier.
func NewVerifier(c VerifierConfig) (*Verifier, error) {
	if c.Directory == nil {
		return nil, errors.New("auth: NewVerifier requires a Directory")
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Revived == nil {
		c.Revived = func(_, _ int64) bool { return false }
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
	v := &Verifier{
		directory: c.Directory,
		now:       c.Now,
		revived:   c.Revived,
		fips:      c.FIPS,
		access:    newAccessProfile(c.Now, c.Drill),
		verified:  verified,
		certified: certified,
	}
	if c.Workloads != nil {
		v.workloads = newWorkloadVerifier(c.Workloads, c.Now)
	}
	return v, nil
}

// Authenticate returns the subject for an Authorization header value, which consists of "Bearer" (case-insensitive),
// spaces, and a token (RFC 6750 section 2.1). Errors have kind fault.Unauthenticated.
func (v *Verifier) Authenticate(authorization string) (*rbac.Subject, error) {
	return v.authenticate(authorization, Directory.SessionSubject)
}

// AuthenticateIdle is like Authenticate, but does not postpone a session's idle timeout.
func (v *Verifier) AuthenticateIdle(authorization string) (*rbac.Subject, error) {
	return v.authenticate(authorization, Directory.IdleSessionSubject)
}

type sessionLookup func(Directory, [32]byte) *rbac.Subject

func (v *Verifier) authenticate(authorization string, lookup sessionLookup) (*rbac.Subject, error) {
	const scheme = "Bearer "
	if len(authorization) <= len(scheme) || !strings.EqualFold(authorization[:len(scheme)], scheme) {
		return nil, unauthenticated(errMissing)
	}
	token := strings.TrimLeft(authorization[len(scheme):], " ")
	if strings.HasPrefix(token, SessionPrefix) {
		return v.session(token, lookup)
	}
	return v.Verify(token)
}

func (v *Verifier) session(token string, lookup sessionLookup) (*rbac.Subject, error) {
	hash, ok := HashSession(token)
	if !ok {
		return nil, unauthenticated(errMalformed)
	}
	s := lookup(v.directory, hash)
	if s == nil {
		return nil, unauthenticated(errNoSession)
	}
	if !v.now().Before(s.Expires) {
		return nil, expired(s, errExpired)
	}
	return s, nil
}

// SecretID returns the application of an AppRole secret ID. The subject must be used only to log in.
func (v *Verifier) SecretID(secretID string) (*rbac.Subject, error) {
	hash, ok := hashCode(SecretIDPrefix, secretID)
	if !ok {
		return nil, unauthenticated(errMalformed)
	}
	return v.directory.SecretIDSubject(hash)
}

// Verify verifies an access token, an opaque token or a workload's token and returns its application. Errors have kind
// fault.Unauthenticated, or fault.Unavailable if the keys of a workload's issuer could not be fetched.
//
// A verified token is cached until it expires. This is safe because the engine checks the subject, including its key
// ID, against the application's current record on every operation. A workload's token is also verified again every
// minute, and whenever the records may have changed.
func (v *Verifier) Verify(token string) (*rbac.Subject, error) {
	if hash, ok := HashOpaqueToken(token); ok {
		return v.directory.OpaqueSubject(hash)
	}

	s, err := v.verifyJWT(token)
	if err == nil && v.tokenRevived(s) {
		return nil, expired(s, errPastExp)
	}
	return s, err
}

// tokenRevived reports whether a JWT expired before the clock was set back. The appliance marks its own new tokens.
// Others are judged by their issue time, and count as new if they have none.
func (v *Verifier) tokenRevived(s *rbac.Subject) bool {
	expiry := s.Expires.UnixMilli()
	if s.AfterSetback || !v.revived(math.MinInt64, expiry) {
		return false
	}
	if v.signedByAppliance(s) {
		return true
	}
	return s.IssuedAt != 0 && v.revived(s.IssuedAt*1000, expiry)
}

func (v *Verifier) signedByAppliance(s *rbac.Subject) bool {
	if s.Workload != nil || s.ByClientKey {
		return false
	}

	app := v.directory.Application(s.ID)
	return app != nil && !app.RequiresOwnKey()
}

// verifyJWT verifies an access token or a workload's token by the system clock, and caches the result.
func (v *Verifier) verifyJWT(token string) (*rbac.Subject, error) {
	if len(token) > MaxTokenBytes {
		return nil, unauthenticated(errMalformed)
	}
	now := v.now()
	if s := v.recent.get(token, now); s != nil && !v.needsRecheck(s, now) {
		return s, nil
	}
	// A typical token fits in this array, so hashing does not allocate.
	var text [1 << 10]byte
	hash := sha256.Sum256(append(text[:0], token...))
	if s, ok := v.verified.GetIfPresent(hash); ok && !v.needsRecheck(s, now) {
		if now.Before(s.Expires) {
			v.recent.put(token, s, now)
			return s, nil
		}
		v.verified.Invalidate(hash)
		v.recent.remove(token)
		return nil, expired(s, errPastExp)
	}
	if t := parseWorkloadToken(token); t != nil && v.workloads != nil {
		w, err := v.workloads.verify(t, "")
		if err == nil {
			v.verified.Set(hash, w.Subject)
			return w.Subject, nil
		}
		// An application that signs its own tokens may have mistaken the issuer.
		if c, app, own := v.access.parse(token, v.directory.Application, accessKey); c != nil {
			return nil, unauthenticatedAs(app, own)
		}
		return nil, err
	}
	c, app, err := v.access.parse(token, v.directory.Application, accessKey)
	if c != nil && app.Status != entity.Enabled {
		err = errDisabled
	}
	if err != nil {
		return nil, unauthenticatedAs(app, err)
	}
	s := &rbac.Subject{
		Kind:            rbac.KindApplication,
		ID:              c.Subject,
		Tenant:          c.Tenant,
		Credential:      c.keyID,
		ByClientKey:     c.keyID != app.KeyID,
		Creator:         app.CreatedBy,
		IssuedAt:        int64(c.IssuedAt),
		AfterSetback:    c.AfterSetback,
		AllowedContexts: c.Contexts,
		Expires:         c.ExpiresAt.time(),
		Token:           hash,
		Family:          c.Family,
	}
	v.verified.Set(hash, s)
	return s, nil
}

// newAccessProfile returns the profile for access tokens.
func newAccessProfile(now func() time.Time, drill bool) profile {
	audiences := []string{accessAudience}
	if drill {
		audiences = []string{drillAudience, accessAudience}
	}
	return newProfile(jwt.SigningMethodEdDSA, accessType, AccessLifetime, now, audiences...)
}

// accessKey returns the application's public key with the given ID.
func accessKey(keyID string, app *entity.Application) (any, error) {
	switch {
	case app.ClientKey(keyID) != nil:
		return ed25519.PublicKey(app.ClientKey(keyID).PublicKey), nil
	case keyID == "", keyID != app.KeyID:
		return nil, errKeyID
	case len(app.PublicKey) != ed25519.PublicKeySize:
		return nil, errUnknownApplication
	default:
		return ed25519.PublicKey(app.PublicKey), nil
	}
}
