package authn

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// Application returns the current record of an application, or nil, without checking permissions. Use it only to verify
// a token's signature; each operation is authorized separately.
func (s *Service) Application(id string) *entity.Application {
	return s.store.View().Application(id)
}

// ApplicationByCertificate returns the application for a client certificate, given the SHA-256 hash of its
// SubjectPublicKeyInfo, or nil.
func (s *Service) ApplicationByCertificate(hash [32]byte) *entity.Application {
	return s.store.View().ApplicationByCertificate(hash)
}

// SessionSubject returns the subject for the SHA-256 hash of a session token. It returns nil if the session is unknown
// or expired, or its user or tenant is disabled.
func (s *Service) SessionSubject(hash [32]byte) *rbac.Subject {
	return s.sessionSubject(hash, true)
}

// IdleSessionSubject is like SessionSubject, but does not postpone the session's idle timeout.
func (s *Service) IdleSessionSubject(hash [32]byte) *rbac.Subject {
	return s.sessionSubject(hash, false)
}

func (s *Service) sessionSubject(hash [32]byte, active bool) *rbac.Subject {
	view := s.store.View()
	session := view.Session(hash)
	if session == nil {
		return nil
	}
	subject := &rbac.Subject{
		Kind: rbac.KindUser, ID: session.User, Tenant: session.Tenant, Session: hash, Expires: time.UnixMilli(session.ExpiresAt),
	}
	u, err := s.base.SessionUser(view, subject)
	if err != nil {
		return nil
	}
	subject.Privileged = rbac.Privileged(u.Roles)
	if u.Service {
		subject.Service, subject.Credential = true, users.SessionID(hash)
	}

	if active || session.IsCredential() { // a service user's credential must never look unused
		s.users.Touch(session)
	}
	return subject
}

// RefreshKey derives the 32-byte key that signs refresh tokens.
func (s *Service) RefreshKey(ctx context.Context) (sensitive.Bytes, error) {
	return s.refreshKeys.Key(ctx, 1)
}

// AccessSigner returns the Ed25519 key that signs an application's access tokens, and its key ID. The application must
// be enabled and have an appliance-managed key.
func (s *Service) AccessSigner(ctx context.Context, applicationID string) (crypto.Signer, string, error) {
	app := s.store.View().Application(applicationID)
	if app == nil || app.Status != entity.Enabled {
		return nil, "", usecase.ErrNotAuthenticated
	}
	if len(app.SealedKey) == 0 {
		return nil, "", fault.New(fault.Conflict, "engine.identity",
			"the appliance cannot sign tokens for an application that manages its own key")
	}
	seed, err := s.keyring.UnsealApplicationKey(ctx, app)
	if err != nil {
		return nil, "", err
	}
	defer seed.Destroy()
	return ed25519.NewKeyFromSeed(seed.Reveal()), app.KeyID, nil
}

// RetryCredential calls [usecase.Admission.RetryCredential], which the verification of refresh tokens needs.
func (s *Service) RetryCredential(ctx context.Context, c *usecase.Call, denial error) error {
	return usecase.NewAdmission(s.base).RetryCredential(ctx, c, denial)
}

// WorkloadRecords returns the current records for verifying a workload's token, without checking permissions. Each
// operation is authorized separately.
func (s *Service) WorkloadRecords() usecase.View { return s.store.View() }

// WorkloadEpoch returns a counter that changes whenever an issuer, a binding or an application may have changed.
func (s *Service) WorkloadEpoch() uint64 { return s.store.Epoch() }
