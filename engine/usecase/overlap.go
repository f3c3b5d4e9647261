package usecase

import (
	"bytes"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// OverlapExpired reports whether an application's overlap is past its deadline, although the leader has yet to revoke
// the old credentials. Authorization decisions that were cached before the deadline last until that revocation.
func (b *Base) OverlapExpired(app *entity.Application) bool {
	return app.Overlap != nil && app.Overlap.Until <= b.Clock().Latest().UnixMilli()
}

// predatesOverlap reports whether credential.ForOverlap selects the subject's credential, or the one that it derives
// from. The subject must have passed unrevokedApplication.
func predatesOverlap(view View, app *entity.Application, s *rbac.Subject) bool {
	o := app.Overlap
	switch {
	case s.Opaque:
		return tokenPredatesOverlap(view.Tenant(app.Tenant), app, s.Credential)
	case s.Workload != nil:
		return false
	case s.ByClientKey:
		return app.ClientKey(s.Credential).CreatedAt <= o.Since
	case s.ByCertificate:
		return bytes.Equal(app.Certificate, o.Certificate)
	}

	family := view.RefreshFamily(s.Family)
	oldFamily := family != nil && family.CreatedAt <= o.Since
	oldOwnKey := app.RequiresOwnKey() && bytes.Equal(app.PublicKey, o.PublicKey)
	return oldFamily || oldOwnKey || s.IssuedAt <= o.Since/1000
}

func tokenPredatesOverlap(tenant TenantView, app *entity.Application, id string) bool {
	switch t := tenant.OpaqueToken(app.ID, id); {
	case t == nil:
		return true
	case t.Kind == entity.TokenWorkload:
		return false
	case t.Kind == entity.TokenCertificate:
		return bytes.Equal(app.Certificate, app.Overlap.Certificate)
	case t.Kind.Derived():
		return tokenPredatesOverlap(tenant, app, t.Parent)
	default:
		return t.CreatedAt <= app.Overlap.Since
	}
}

// ReplacementDate returns the creation time to store for an application's new credential, in Unix milliseconds. It is
// later than now if the clock was set back past the start of an overlap, because the credential would count as old.
func ReplacementDate(app *entity.Application, now int64) int64 {
	if app.Overlap != nil && now < app.Overlap.Since {
		return app.Overlap.Since + 1
	}
	return now
}
