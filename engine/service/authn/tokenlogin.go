package authn

import (
	"context"
	"errors"
	"time"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// loginTokenLifetime limits the renewal of a token from a secret ID or certificate, which it never outlives. A token
// may outlive a workload's JWT, which is often valid for only a few minutes, so the binding sets its lifetime.
const loginTokenLifetime = 30 * 24 * time.Hour

// failedLoginRate applies per client network. The credentials cannot be guessed, so failures never block a valid login.
var failedLoginRate = limit.Rate{PerSecond: 1, Burst: 30}

const causeWrongRole fault.Cause = "wrong-role"

// TokenLogin is a request to exchange a credential for an opaque token.
type TokenLogin struct {
	Kind entity.TokenKind
	// Verify authenticates the credential: a secret ID, a client certificate or a workload's JWT, according to Kind. It
	// is called once this node's state is current, and again if the login had to wait.
	Verify func() (*rbac.Subject, error)
	// Role, if not empty, must be the name or ID of the credential's application, or the ID of its workload binding.
	Role string
	Hash [32]byte // SHA-256 hash of the new token
}

// LoginForToken authenticates an application and creates an opaque token for it.
func (s *Service) LoginForToken(ctx context.Context, c *usecase.Call, in TokenLogin) (OwnToken, error) {
	r := c.Begin(rbac.TokenLogin)
	r.Resource = string(in.Kind)
	network := quota.NetworkOf(c.Source)
	var subject *rbac.Subject
	var app *entity.Application
	err := s.base.RequireUpToDate(ctx, c, nil)
	if err == nil {
		subject, app, err = s.verifyLogin(in)
	}
	if err != nil {
		if k := fault.Of(err); k == fault.Unauthenticated || k == fault.Forbidden {
			if retry, ok := s.tokenLogins.Allow(network, failedLoginRate, 1, s.now()); !ok {
				return OwnToken{}, s.base.FinishCoalesced(c, &r, usecase.RateLimitError("attempts", retry))
			}
		}
		return OwnToken{}, usecase.NewAdmission(s.base).Reject(ctx, c, rbac.TokenLogin, r.Resource, err)
	}
	r.Tenant, r.Subject, r.Kind = subject.Tenant, subject.ID, subject.Kind.String()

	waited, err := s.awaitTokenWrite(ctx, c, subject, "logins")
	if err == nil && waited {
		subject, app, err = s.verifyLogin(in)
	}
	if err != nil {
		return OwnToken{}, s.base.FinishCoalesced(c, &r, err)
	}
	r.Tenant, r.Subject = subject.Tenant, subject.ID // a workload's binding may have changed during the wait

	now := s.now()
	ttl, notAfter := s.loginLifetime(subject, now)
	t := newToken(app, in.Hash, now.UnixMilli(), ttl.Milliseconds(), notAfter)
	t.Kind, t.Name, t.Parent = in.Kind, network, subject.Credential
	if w := subject.Workload; w != nil {
		t.IssuerKey, r.Workload = w.StaticKey, w.Subject
	}
	r.Resource, r.Credential = string(in.Kind)+" "+t.ID, t.Parent
	s.reportEvictions(c, &r, t)
	if err := s.base.CommitRecorded(ctx, c, &r, command.CreateOpaqueToken{Token: *t}); err != nil {
		return OwnToken{}, err
	}
	return ownToken(s.store.View().Tenant(app.Tenant), app, t, now), nil
}

// loginLifetime returns the TTL of a subject's new token, and the end of its renewals in Unix milliseconds.
func (s *Service) loginLifetime(subject *rbac.Subject, now time.Time) (ttl time.Duration, notAfter int64) {
	binding := s.store.View().Tenant(subject.Tenant).Binding(subject.Credential)
	if subject.Workload == nil || binding == nil { // the state machine rejects a token whose binding was just deleted
		return entity.LoginTTL, min(now.Add(loginTokenLifetime).UnixMilli(), subject.Expires.UnixMilli())
	}
	ttl, maxTTL := binding.Lifetime.Durations()
	if binding.Lifetime.Periodic {
		return ttl, entity.NoExpiry
	}
	return ttl, now.Add(maxTTL).UnixMilli()
}

func (s *Service) verifyLogin(in TokenLogin) (*rbac.Subject, *entity.Application, error) {
	subject, err := in.Verify()
	if err != nil {
		return nil, nil, err
	}
	view := s.store.View()
	app, err := s.base.CurrentApplication(view, view.Tenant(subject.Tenant), subject)
	account := fault.Account{Tenant: subject.Tenant, Kind: subject.Kind.String(), Name: subject.ID}
	switch explained, ok := errors.AsType[*usecase.CredentialError](err); {
	case ok && !subject.Opaque:
		return nil, nil, fault.ForAccount(explained.Because(CauseTokenRevoked), account)
	case err != nil:
		return nil, nil, credentialDenied(subject, CauseTokenRevoked)
	case in.Role == "", in.Role == app.ID, in.Role == app.Name, subject.Workload != nil && in.Role == subject.Credential:
		return subject, app, nil
	case in.Kind == entity.TokenAppRole: // do not confirm that the secret ID is valid
		return nil, nil, credentialDenied(subject, causeWrongRole)
	}
	return nil, nil, fault.ForAccount(fault.Wrap(fault.Forbidden, "authenticate", "the role does not match the "+
		"credential; set it to the name or ID of an application that accepts it", causeWrongRole), account)
}
