package usecase

import (
	"context"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

// SessionLifetime is how long a session lasts; SessionIdle how long it lasts unused.
const (
	SessionLifetime = 7 * 24 * time.Hour
	SessionIdle     = 12 * time.Hour
)

// Refusals of a subject.
var (
	ErrNotAuthenticated   = fault.New(fault.Unauthenticated, "engine.authorize", "a valid token is required")
	ErrForbiddenInContext = fault.New(fault.Forbidden, "engine.authorize", "the subject may not do this in this context")
	ErrForbidden          = fault.New(fault.Forbidden, "engine.authorize", "the subject may not do this")
)

// AuthorizeKeyless checks that a subject may do an action that uses no key and no records.
func (b *Base) AuthorizeKeyless(ctx context.Context, c *Call, action rbac.Action) error {
	return b.RetryIfChanged(ctx, c, nil, func() error { return b.authorizeKeylessOnce(c, action) })
}

func (b *Base) authorizeKeylessOnce(c *Call, action rbac.Action) error {
	s := c.Subject
	if s == nil {
		return ErrNotAuthenticated
	}
	if s.Kind != rbac.KindApplication {
		_, err := b.AuthorizeUser(c, action)
		return err
	}
	if err := b.RequireLease(c); err != nil {
		return err
	}
	view := b.Store.View()
	app, err := CurrentApplication(view, view.Tenant(s.Tenant), s)
	if err != nil {
		return err
	}
	if !rbac.ApplicationMay(s, app, action, "") {
		return ErrForbiddenInContext
	}
	return nil
}

// CurrentApplication returns the current record of the subject's application, or refuses.
func CurrentApplication(view View, tenant TenantView, s *rbac.Subject) (*directory.Application, error) {
	if s.Kind != rbac.KindApplication {
		return nil, ErrForbiddenInContext
	}
	if t := tenant.Record(); t == nil || t.Status != directory.Enabled {
		return nil, ErrNotAuthenticated
	}
	app := view.Application(s.ID)
	if app == nil || app.Tenant != s.Tenant || app.Status != directory.Enabled || app.KeyID != s.Credential {
		return nil, ErrNotAuthenticated
	}
	// Tokens have a resolution of one second, so one issued in the second of the revocation is refused too.
	if !s.ByCertificate && (app.NotBefore != 0 && s.IssuedAt <= app.NotBefore/1000 || view.AccessRevoked(s.Token, s.Family)) {
		return nil, ErrNotAuthenticated
	}
	return app, nil
}

// SessionUser returns the current record of the subject's user, or refuses.
func (b *Base) SessionUser(view View, s *rbac.Subject) (*directory.User, error) {
	session := view.Session(s.Session)
	now := b.Now().UnixMilli()
	if session == nil || session.User != s.ID || session.Tenant != s.Tenant ||
		!directory.ValidAt(session.CreatedAt, session.ExpiresAt, now) ||
		session.LastSeen()+SessionIdle.Milliseconds() <= now {
		return nil, ErrNotAuthenticated
	}
	tenant := view.Tenant(s.Tenant)
	if t := tenant.Record(); t == nil || t.Status != directory.Enabled {
		return nil, ErrNotAuthenticated
	}
	u := tenant.User(s.ID)
	if u == nil || u.Status != directory.Enabled {
		return nil, ErrNotAuthenticated
	}
	return u, nil
}

// RecheckKeyless repeats AuthorizeKeyless after the work, which may have taken longer than a lease.
func (b *Base) RecheckKeyless(ctx context.Context, c *Call, action rbac.Action) error {
	c.lease = 0
	return b.AuthorizeKeyless(ctx, c, action)
}

// AuthorizeUser checks that a subject may list or change records of its tenant. It returns the user, or nil for the appliance.
// Users need a lease even for a change, because the command is built from records read here. The appliance needs none: its
// rights cannot be revoked, and its commands name the state they expect.
func (b *Base) AuthorizeUser(c *Call, action rbac.Action) (*directory.User, error) {
	s := c.Subject
	if s == nil {
		return nil, ErrNotAuthenticated
	}
	lease := b.Store.Lease() // before the records
	u, err := b.authorizedUser(s, action)
	return u, b.CheckLease(c, lease, s.Kind == rbac.KindAppliance, err)
}

func (b *Base) authorizedUser(s *rbac.Subject, action rbac.Action) (*directory.User, error) {
	switch s.Kind {
	case rbac.KindAppliance:
		if rbac.ApplianceMay(action) {
			return nil, nil
		}
	case rbac.KindUser:
		u, err := b.SessionUser(b.Store.View(), s)
		if err != nil {
			return nil, err
		}
		if rbac.UserMay(u.Roles, action) {
			return u, b.requirePasskey(s, u, action)
		}
	case rbac.KindApplication, rbac.KindUnknown:
	}
	return nil, ErrForbidden
}

// RecheckUser authorizes again after work that may have taken longer than a lease.
func (b *Base) RecheckUser(c *Call, action rbac.Action) error {
	_, err := b.ReauthorizeUser(c, action)
	return err
}

// ReauthorizeUser is RecheckUser for what also depends on the roles of the user, which it returns as they are now.
func (b *Base) ReauthorizeUser(c *Call, action rbac.Action) (*directory.User, error) {
	c.lease = 0
	return b.AuthorizeUser(c, action)
}
