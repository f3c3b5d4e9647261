package iam

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// Application returns the current record of an application, or nil, without checking permissions. Use it only to verify
// a token's signature; each operation is authorized separately.
func (p *Manager) Application(id string) *entity.Application {
	return p.store.View().Application(id)
}

// ApplicationByCertificate returns the application for a client certificate, given the SHA-256 hash of its
// SubjectPublicKeyInfo, or nil.
func (p *Manager) ApplicationByCertificate(hash [32]byte) *entity.Application {
	return p.store.View().ApplicationByCertificate(hash)
}

// SessionSubject returns the subject for the SHA-256 hash of a session token. It returns nil if the session is unknown
// or expired, or its user or tenant is disabled.
func (p *Manager) SessionSubject(hash [32]byte) *rbac.Subject {
	view := p.store.View()
	session := view.Session(hash)
	if session == nil {
		return nil
	}
	s := &rbac.Subject{
		Kind: rbac.KindUser, ID: session.User, Tenant: session.Tenant, Session: hash, Expires: time.UnixMilli(session.ExpiresAt),
	}
	u, err := p.base.SessionUser(view, s)
	if err != nil {
		return nil
	}
	s.Privileged = rbac.Privileged(u.Roles)
	if u.Service {
		s.Service, s.Credential = true, SessionID(hash)
	}
	p.touch(session)
	return s
}

// RefreshKey derives the 32-byte key that signs refresh tokens.
func (p *Manager) RefreshKey(ctx context.Context) (sensitive.Bytes, error) {
	return derive.Key(ctx, p.hsm, 1, derive.RefreshToken)
}

// AccessSigner returns the Ed25519 key that signs an application's access tokens, and its key ID. The application must
// be enabled and have an appliance-managed key.
func (p *Manager) AccessSigner(ctx context.Context, applicationID string) (crypto.Signer, string, error) {
	app := p.store.View().Application(applicationID)
	if app == nil || app.Status != entity.Enabled {
		return nil, "", usecase.ErrNotAuthenticated
	}
	if len(app.SealedKey) == 0 {
		return nil, "", fault.New(fault.Conflict, "engine.identity",
			"the appliance cannot sign tokens for an application that manages its own key")
	}
	seed, err := derive.Unseal(ctx, p.hsm, KeyOwner(app), app.SealedKey)
	if err != nil {
		return nil, "", err
	}
	defer seed.Destroy()
	return ed25519.NewKeyFromSeed(seed.Reveal()), app.KeyID, nil
}

// KeyOwner returns the associated data with which an application's signing key is encrypted for storage.
func KeyOwner(a *entity.Application) derive.Owner {
	return derive.Owner{Tenant: a.Tenant, KeyID: a.KeyID, Version: applicationKeyVersion, Algorithm: applicationKeyAlgorithm}
}

// Application keys are not versioned; a new key gets a new ID.
const (
	applicationKeyVersion   = 1
	applicationKeyAlgorithm = "Ed25519"
)
