package credential

import (
	"cmp"
	"encoding/hex"

	"cryptoserve/engine/record/entity"
)

const disableUser = "cryptoserve incident person USER --left"

// The credentials of users, and those that admit a new user or node.
var (
	Password = &Kind{
		Name: "passwords", Class: OfUser, Revoke: disableUser, label: userLabel,
		list: perUser(func(u *entity.User, add func(record any, issuer string)) {
			if u.Password != "" {
				add(u, cmp.Or(u.PasswordBy, u.ID))
			}
		}),
	}
	Passkey = &Kind{
		Name: "passkeys", Class: OfUser, Revoke: "cryptoserve user remove-passkeys USER",
		list: perUser(func(u *entity.User, add func(record any, issuer string)) {
			for i := range u.Passkeys {
				add(&u.Passkeys[i], u.ID)
			}
		}),
		label: func(s *scope, c *Credential) string {
			return c.Record.(*entity.Passkey).Name + " of " + userLabel(s, c)
		},
	}
	ProviderAccount = &Kind{
		Name: "accounts at an identity provider or directory", Class: OfUser, external: true, label: userLabel,
		list: perUser(func(u *entity.User, add func(record any, issuer string)) {
			if u.Issuer != "" {
				add(u, "")
			}
		}),
	}
	Session = &Kind{
		Name: "sessions", Class: OfUser, endsWithNode: true, Revoke: "cryptoserve user end-sessions USER", list: sessions(false),
		label: func(s *scope, c *Credential) string {
			return sessionID(c) + " from " + c.Record.(*entity.Session).Source + " of " + userLabel(s, c)
		},
	}
	DeviceLogin = &Kind{
		Name: "approved device logins", Class: OfUser, endsWithNode: true, Revoke: Session.Revoke,
		list: func(s *scope, add func(Credential)) {
			for _, d := range s.cluster.Devices() {
				add(Credential{
					Record: d, Tenant: d.Tenant, User: d.User, Issuer: d.User, Expires: until(d.ExpiresAt, d.State == entity.DeviceApproved),
				})
			}
		},
		label: func(s *scope, c *Credential) string {
			return "from " + c.Record.(*entity.Device).Source + " of " + userLabel(s, c)
		},
	}
	ServiceCredential = &Kind{
		Name: "service user credentials", Class: OfUser, endsWithNode: true, list: sessions(true),
		Revoke: "cryptoserve user credential revoke USER ID", Replace: "cryptoserve user credential create USER",
		label: func(s *scope, c *Credential) string { return sessionID(c) + " of " + userLabel(s, c) },
	}

	Invitation = &Kind{
		Name: "pending invitations", Class: Admission, endsWithNode: true, Revoke: "cryptoserve invitation drop ID",
		list: func(s *scope, add func(Credential)) {
			for _, t := range s.cluster.Tenants() { // an operator invites the first owners of other tenants
				for _, i := range s.tenantOf(t.ID).Invitations() {
					add(Credential{Record: i, Tenant: i.Tenant, Issuer: orAppliance(i.CreatedBy), Expires: i.ExpiresAt, created: i.CreatedAt})
				}
			}
		},
		label: func(_ *scope, c *Credential) string { return c.Record.(*entity.Invitation).ID },
	}
	JoinCode = &Kind{
		Name: "join codes", Class: Admission, endsWithNode: true, Revoke: disableUser,
		list: func(s *scope, add func(Credential)) {
			for _, i := range s.cluster.JoinInvitations() {
				add(Credential{Record: i, Issuer: orAppliance(i.CreatedBy), Expires: i.ExpiresAt, created: i.CreatedAt})
			}
		},
		label: func(_ *scope, c *Credential) string { return c.Record.(*entity.JoinInvitation).ID },
	}
	// Join is issued by the operator who approved the request.
	Join = &Kind{
		Name: "pending join requests", Class: Admission, endsWithNode: true, Revoke: disableUser,
		list: func(s *scope, add func(Credential)) {
			for _, j := range s.cluster.Joins() {
				if j.State == entity.JoinWaiting || j.State == entity.JoinApproved {
					add(Credential{Record: j, Issuer: j.DecidedBy, Expires: j.ExpiresAt, created: j.DecidedAt})
				}
			}
		},
		label: func(_ *scope, c *Credential) string {
			j := c.Record.(*entity.Join)
			return j.Name + " (" + j.Node + ")"
		},
	}
)

// perUser lists credentials that are part of the records of the tenant's users. They do not expire.
func perUser(list func(u *entity.User, add func(record any, issuer string))) func(*scope, func(Credential)) {
	return func(s *scope, add func(Credential)) {
		for _, u := range s.tenant.Users() {
			list(u, func(record any, issuer string) {
				add(Credential{Record: record, Tenant: u.Tenant, User: u.ID, Issuer: issuer, Expires: entity.NoExpiry})
			})
		}
	}
}

// sessions lists either the credentials of service users or the sessions of other users.
func sessions(service bool) func(*scope, func(Credential)) {
	return func(s *scope, add func(Credential)) {
		for _, r := range s.cluster.Sessions() {
			if r.IsCredential() == service {
				add(Credential{
					Record: r, Tenant: r.Tenant, User: r.User, Issuer: cmp.Or(r.IssuedBy, r.User), Expires: r.ExpiresAt, created: r.CreatedAt,
				})
			}
		}
	}
}

func sessionID(c *Credential) string {
	return hex.EncodeToString(c.Record.(*entity.Session).Hash[:8])
}

func userLabel(s *scope, c *Credential) string {
	if u := s.cluster.User(c.User); u != nil {
		return u.Name + " (" + u.ID + ")"
	}
	return c.User
}

// until returns an expiry if the credential is usable, and otherwise 0.
func until(expiry int64, usable bool) int64 {
	if usable {
		return expiry
	}
	return 0
}

// orAppliance returns the issuer for a field that has always been set, unless the appliance was the issuer.
func orAppliance(user string) string { return cmp.Or(user, entity.ByAppliance) }
