package authn

import (
	"time"

	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/memcache"
	"cryptoserve/engine/usecase"
)

// Audit causes for a rejected opaque token or secret ID. Each may be due to a write that this node has yet to apply.
const (
	CauseTokenUnknown fault.Cause = "opaque-unknown" // #nosec G101 -- an error cause
	CauseTokenExpired fault.Cause = "opaque-expired" // #nosec G101 -- an error cause
	// CauseTokenRevoked means that the token's application or tenant is disabled, or its parent credential is gone.
	CauseTokenRevoked fault.Cause = "opaque-revoked" // #nosec G101 -- an error cause
)

const maxCachedTokens = 10_000

// verifiedToken is a token that was valid in the given epoch of the store. The engine caches authorization decisions
// per *rbac.Subject, so all requests with the same token must share one.
type verifiedToken struct {
	subject *rbac.Subject
	record  *entity.OpaqueToken
	epoch   uint64
}

type tokenCache = memcache.Cache[[32]byte, *verifiedToken]

func newTokenCache() tokenCache {
	return otter.Must(&otter.Options[[32]byte, *verifiedToken]{MaximumSize: maxCachedTokens})
}

// OpaqueSubject returns the subject for the SHA-256 hash of an opaque token. Errors have kind fault.Unauthenticated.
//
// A token that does not expire can end only through a write that changes the epoch, so it costs one cache lookup.
// Other tokens are also renewed, evicted and purged, so their records are read on every call.
func (s *Service) OpaqueSubject(hash [32]byte) (*rbac.Subject, error) {
	epoch := s.store.Epoch() // read before the records, so that a concurrent write forces a recheck
	cached, ok := s.tokens.GetIfPresent(hash)
	current := ok && cached.epoch == epoch
	if current && !cached.record.Expires() {
		return cached.subject, nil
	}
	view := s.store.View()
	t := view.OpaqueToken(hash)
	if current && t == cached.record && s.unexpired(view, t) {
		return cached.subject, nil
	}
	subject, err := s.tokenSubject(view, t, false)
	if err == nil {
		s.tokens.Set(hash, &verifiedToken{subject, t, epoch})
	}
	return subject, err
}

// unexpired reports whether a token and all of its ancestors are unexpired.
func (s *Service) unexpired(view usecase.View, t *entity.OpaqueToken) bool {
	valid := func(t *entity.OpaqueToken) bool {
		return !t.Expires() || s.base.Unexpired(usecase.TokenValidity(t))
	}

	for _, id := range t.Ancestors() {
		ancestor := view.Tenant(t.Tenant).OpaqueToken(t.Application, id)
		if ancestor == nil || !valid(ancestor) {
			return false
		}
	}
	return valid(t)
}

// SecretIDSubject is like OpaqueSubject for an AppRole secret ID. The subject must be used only for TokenLogin.
func (s *Service) SecretIDSubject(hash [32]byte) (*rbac.Subject, error) {
	view := s.store.View()
	return s.tokenSubject(view, view.OpaqueToken(hash), true)
}

func (s *Service) tokenSubject(view usecase.View, t *entity.OpaqueToken, secretID bool) (*rbac.Subject, error) {
	if t == nil || secretID != (t.Kind == entity.TokenSecretID) {
		return nil, credentialDenied(nil, CauseTokenUnknown)
	}
	subject := &rbac.Subject{
		Kind: rbac.KindApplication, ID: t.Application, Tenant: t.Tenant, Credential: t.ID, Opaque: true, Token: t.Hash,
		Expires: time.UnixMilli(t.ExpiresAt),
	}
	if t.Expires() && !s.unexpired(view, t) {
		return nil, credentialDenied(subject, CauseTokenExpired)
	}
	app, err := s.base.CurrentApplication(view, view.Tenant(t.Tenant), subject)
	if err != nil {
		return nil, credentialDenied(subject, CauseTokenRevoked)
	}
	subject.Creator = app.CreatedBy
	return subject, nil
}

// credentialDenied returns the same message for every cause. s names the application in the audit record; it is nil if
// the application is unknown.
func credentialDenied(s *rbac.Subject, cause fault.Cause) error {
	err := fault.Wrap(fault.Unauthenticated, "authenticate", "the credential is missing, invalid, expired or revoked", cause)
	if s == nil {
		return err
	}
	return fault.ForAccount(err, fault.Account{Tenant: s.Tenant, Kind: s.Kind.String(), Name: s.ID})
}
