package iam

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// TokenLeeway is how far the clock of the node that issued a token may be ahead of this node's.
const TokenLeeway = 5 * time.Second

// maxFamilies bounds the valid families of refresh tokens of one application.
const maxFamilies = 1000

// StartRefresh records a new family of refresh tokens for an application of the caller's tenant: for the appliance, and for a
// user who may rotate the tokens of the application.
func (p *Manager) StartRefresh(ctx context.Context, c *usecase.Call, family directory.RefreshFamily) error {
	r := c.Begin(rbac.IssueToken)
	r.Resource = family.Application
	action := rbac.IssueToken
	if c.Subject != nil && c.Subject.Kind == rbac.KindUser {
		action = rbac.RotateTokens
	}
	return p.base.ChangeAs(ctx, c, &r, action, func(user *directory.User) (command.Command, error) {
		if family.Tenant != c.Subject.Tenant {
			return nil, usecase.ErrForbiddenInContext
		}
		if _, err := p.applicationFor(c.Subject, user, action, family.Application); err != nil {
			return nil, err
		}
		if len(p.liveFamilies(family.Tenant, family.Application)) >= maxFamilies {
			return nil, fault.New(fault.Conflict, "engine.tokens",
				"the application has too many refresh tokens: revoke them, or wait until some expire")
		}
		return command.CreateRefresh{Family: family}, nil
	})
}

// liveFamilies returns the families of an application that can still be refreshed, the oldest first.
func (p *Manager) liveFamilies(tenant, application string) []*directory.RefreshFamily {
	now := p.now().UnixMilli()
	list := slices.DeleteFunc(p.store.View().Tenant(tenant).RefreshFamilies(application),
		func(f *directory.RefreshFamily) bool {
			return f.Revoked || f.ExpiresAt <= now
		})
	slices.SortFunc(list, func(a, b *directory.RefreshFamily) int {
		return cmp.Or(cmp.Compare(a.CreatedAt, b.CreatedAt), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// RefreshRotation holds a presented refresh token and its successor, both as SHA-256.
type RefreshRotation struct {
	Family    string
	Presented [32]byte
	Next      [32]byte
	ExpiresAt time.Time // of the next token
}

// RotateRefresh replaces the newest refresh token of a family. A token whose successor was used before revokes
// the family and is fault.Unauthenticated. The caller has verified the token's signature.
func (p *Manager) RotateRefresh(ctx context.Context, c *usecase.Call, rotation RefreshRotation) error {
	r := c.Begin(rbac.RefreshToken)
	r.Resource = rotation.Family
	err := p.base.RequireUpToDate(ctx, c, nil)
	if err == nil {
		err = p.checkRefreshable(&r, rotation.Family)
	}
	if err != nil {
		return p.base.Finish(c, &r, err)
	}
	err = p.base.CommitRecorded(ctx, c, &r, command.RotateRefresh{
		Family: rotation.Family, Presented: rotation.Presented, Next: rotation.Next,
		At: p.now().UnixMilli(), ExpiresAt: rotation.ExpiresAt.UnixMilli(),
	})
	if fault.Of(err) == fault.Unauthenticated {
		return usecase.ErrNotAuthenticated
	}
	return err
}

// checkRefreshable decides whether a family of refresh tokens may go on, and names its application in the record: the
// token is the credential here, so the caller is not yet a subject.
func (p *Manager) checkRefreshable(r *audit.Record, familyID string) error {
	view := p.store.View()
	family := view.RefreshFamily(familyID)
	if family == nil {
		return usecase.ErrNotAuthenticated
	}
	if family.Revoked || family.ExpiresAt <= p.now().UnixMilli() { // revocation is final, so no lease is needed
		return fault.Wrap(fault.Unauthenticated, usecase.ErrNotAuthenticated.Op, usecase.ErrNotAuthenticated.Detail, fault.Cause("refresh-revoked"))
	}
	r.Tenant, r.Subject, r.Kind = family.Tenant, family.Application, rbac.KindApplication.String()
	tenant := view.Tenant(family.Tenant).Record()
	if tenant == nil || tenant.Status != directory.Enabled {
		return usecase.ErrNotAuthenticated
	}
	app := view.Application(family.Application)
	if app == nil || app.Status != directory.Enabled {
		return usecase.ErrNotAuthenticated
	}
	// If it is the present clock that is wrong, the next token could be expired as soon as the clock is corrected.
	if now := p.base.Clock(); now.Gap() < -clock.MaxGap &&
		directory.FutureDated(family.ExpiresAt-directory.RefreshLifetime.Milliseconds(), now.Wall.UnixMilli()) {
		return fault.New(fault.Unavailable, "engine.refresh",
			"the node's clock is behind: correct it, or run 'cryptoserve cluster confirm-clock' if it is right")
	}
	return nil
}

// Revocation is the token to revoke: a family of refresh tokens, an access token, or the session whose token has this SHA-256.
// An empty one is an unknown token.
type Revocation struct {
	Tenant, Family string                  // of a refresh token whose signature was verified
	Access         *directory.RevokedToken // an access token whose signature was verified
	Session        [32]byte
}

// RevokeToken revokes a token whose signature the caller has verified. Anybody who has the token may revoke it. An unknown or
// expired token is not an error (RFC 7009 section 2.2).
func (p *Manager) RevokeToken(ctx context.Context, c *usecase.Call, what Revocation) error {
	r := c.Begin(rbac.RevokeToken)
	if err := p.base.ChargeAnonymous(c); err != nil {
		return p.base.FinishCoalesced(c, &r, err)
	}
	// Through the log, also what is unknown here or has ended: it may have begun on another node just now, and a caller that
	// repeats itself because its answer did not come is to be sure, too, that it has ended on every node.
	alone := p.base.SingleNode()
	view := p.store.View()
	if what.Family != "" {
		r.Resource, r.Tenant = what.Family, what.Tenant
		if family := view.RefreshFamily(what.Family); family != nil {
			r.Subject, r.Kind = family.Application, rbac.KindApplication.String()
		}
		return p.base.CommitRecorded(ctx, c, &r, command.RevokeRefresh{Tenant: what.Tenant, Family: what.Family})
	}
	if t := what.Access; t != nil {
		r.Resource, r.Tenant, r.Subject, r.Kind = t.Application, t.Tenant, t.Application, rbac.KindApplication.String()
		return p.base.CommitRecorded(ctx, c, &r, command.RevokeAccess{Token: *t, At: p.now().UnixMilli()})
	}
	if session := view.Session(what.Session); session != nil {
		r.Tenant, r.Subject, r.Kind = session.Tenant, session.User, rbac.KindUser.String()
	} else {
		r.Cause = causeUnknownToken
		if alone {
			c.SkipLease()
			return p.base.Finish(c, &r, nil)
		}
	}
	return p.base.CommitRecorded(ctx, c, &r, command.EndSession{Hash: what.Session})
}

const causeUnknownToken = "unknown-token"

// VerifyToken returns the application of an access token, from the subject that the token proved, or nil. It is nil too if the
// token gives no right now, or belongs to another tenant than the caller's.
func (p *Manager) VerifyToken(
	ctx context.Context, c *usecase.Call, verified *rbac.Subject,
) (*directory.Application, error) {
	r := c.Begin(rbac.VerifyToken)
	err := p.base.AuthorizeKeyless(ctx, c, rbac.VerifyToken)
	var app *directory.Application
	if err == nil && verified != nil && verified.Tenant == c.Subject.Tenant {
		view := p.store.View()
		if found, err := usecase.CurrentApplication(view, view.Tenant(verified.Tenant), verified); err == nil {
			app, r.Resource = found, found.ID
		}
	}
	if err := p.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return app, nil
}

// TokensInfo describes an application's credentials and its valid families of refresh tokens, oldest first.
type TokensInfo struct {
	Application *directory.Application
	Families    []*directory.RefreshFamily
}

// ApplicationTokens describes the tokens of an application of the caller's tenant.
func (p *Manager) ApplicationTokens(_ context.Context, c *usecase.Call, id string) (TokensInfo, error) {
	r := c.Begin(rbac.ReadTokens)
	app, err := p.readApplication(c, &r, rbac.ReadTokens, id)
	var info TokensInfo
	if err == nil {
		info = TokensInfo{Application: app, Families: p.liveFamilies(app.Tenant, app.ID)}
	}
	if err := p.base.Finish(c, &r, err); err != nil {
		return TokensInfo{}, err
	}
	return info, nil
}

// ApplicationKey is the credential of an application that keeps its own key: an Ed25519 key (32 bytes) that signs its tokens,
// the SHA-256 of the SubjectPublicKeyInfo of its client certificate, or both. If both are empty, the appliance keeps the key.
type ApplicationKey struct {
	PublicKey   []byte
	Certificate []byte
	Proofs      []KeyProof
}

func (k ApplicationKey) selfManaged() bool { return len(k.PublicKey) > 0 || len(k.Certificate) > 0 }

func (k ApplicationKey) check() error {
	if n := len(k.PublicKey); n != 0 && n != 32 {
		return fault.BadField("public_key", "is not an Ed25519 key")
	}
	if n := len(k.Certificate); n != 0 && n != 32 {
		return fault.BadField("client_certificate", "is not the hash of a certificate's key")
	}
	return nil
}

// RotateTokens replaces an application's key, which revokes all its access and refresh tokens. An application that keeps its
// own key must supply the next one.
func (p *Manager) RotateTokens(ctx context.Context, c *usecase.Call, id string, key ApplicationKey) (*directory.Application, error) {
	r := c.Begin(rbac.RotateTokens)
	r.Resource = id
	var next directory.Application
	err := p.base.ChangeAs(ctx, c, &r, rbac.RotateTokens, func(user *directory.User) (command.Command, error) {
		app, err := p.applicationFor(c.Subject, user, rbac.RotateTokens, id)
		if err != nil {
			return nil, err
		}
		if err := key.check(); err != nil {
			return nil, err
		}
		if !key.selfManaged() && len(app.SealedKey) == 0 {
			return nil, fault.New(fault.Conflict, "engine.tokens",
				"the application keeps its key itself: give its next public_key or client_certificate")
		}
		if err := p.checkProofs(c, user, &key, app.Name, app.ID); err != nil {
			return nil, err
		}
		next = *app
		if err := p.setKey(ctx, &next, key); err != nil {
			return nil, err
		}
		cmd := command.SetApplicationKey{
			Tenant: next.Tenant, Application: next.ID, KeyID: next.KeyID, PublicKey: next.PublicKey, SealedKey: next.SealedKey,
			Certificate: next.Certificate,
		}
		if now := p.now(); app.NotBefore > now.Add(TokenLeeway).UnixMilli() && p.store.View().Cluster().Since4() {
			cmd.NotBefore = now.Add(-TokenLeeway).UnixMilli()
			next.NotBefore = cmd.NotBefore
		}
		return cmd, nil
	})
	if err != nil {
		return nil, err
	}
	return &next, nil
}

// RevokeTokens revokes all access and refresh tokens of an application. Its key and certificate stay. The token is not needed,
// so that this works during an outage.
func (p *Manager) RevokeTokens(ctx context.Context, c *usecase.Call, id string) error {
	r := c.Begin(rbac.RevokeTokens)
	r.Resource = id
	return p.base.ChangeAs(ctx, c, &r, rbac.RevokeTokens, func(user *directory.User) (command.Command, error) {
		app, err := p.applicationFor(c.Subject, user, rbac.RevokeTokens, id)
		if err != nil {
			return nil, err
		}
		// Include tokens issued by a node whose clock is ahead of this one.
		until := p.now().Add(TokenLeeway)
		return command.RevokeApplicationTokens{Tenant: app.Tenant, Application: app.ID, NotBefore: until.UnixMilli()}, nil
	})
}
