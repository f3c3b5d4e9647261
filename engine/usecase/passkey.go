package usecase

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// A tenant can require a passkey of people with certain roles (docs/internals/adr/0032-passkeys.md). It is a rule about sessions: one that was made
// without a passkey may do no more than lead to one that was.

// PasskeyNeed is what a session lacks before its user may act.
type PasskeyNeed string

// What a session can lack.
const (
	PasskeyNotNeeded     PasskeyNeed = ""
	PasskeyPresentNeeded PasskeyNeed = "show" // the user has one
	PasskeyEnrollNeeded  PasskeyNeed = "add"  // the user has none yet that works here
)

// NeedsPasskey returns what a session of a user lacks. A node that takes no passkeys requires none.
func (b *Base) NeedsPasskey(tenant *directory.Tenant, u *directory.User, s *directory.Session) PasskeyNeed {
	switch {
	case b.RelyingParty == "" || s.Passkey != "" || !tenant.EffectiveSettings().NeedsPasskey(u.Roles):
		return PasskeyNotNeeded
	case u.HasPasskeyFor(b.RelyingParty):
		return PasskeyPresentNeeded
	default:
		return PasskeyEnrollNeeded
	}
}

// requirePasskey refuses what a session may not do that lacks a passkey.
func (b *Base) requirePasskey(s *rbac.Subject, u *directory.User, action rbac.Action) error {
	if rbac.AllowedBeforePasskey(action) {
		return nil
	}
	view := b.Store.View()
	session := view.Session(s.Session)
	if session == nil {
		return ErrNotAuthenticated // ended since
	}
	return b.NeedsPasskey(view.Tenant(u.Tenant).Record(), u, session).err()
}

const causePasskey fault.Cause = "passkey"

// err returns the error that tells the user what to do, or nil.
func (n PasskeyNeed) err() error {
	switch n {
	case PasskeyPresentNeeded:
		return ErrPasskeyNotPresented
	case PasskeyEnrollNeeded:
		return fault.Wrap(fault.Forbidden, "engine.passkey", "your role needs a passkey: sign in to the console in a browser and add one", causePasskey)
	default:
		return nil
	}
}

// ErrPasskeyNotPresented is for a user who has a passkey and signed in without it.
var ErrPasskeyNotPresented = fault.Wrap(fault.Forbidden, "engine.passkey",
	"your role needs a passkey, and you signed in without yours: sign in with it in "+
		"a browser. There you can also approve the command line, after 'cryptoserve login' without --user", causePasskey)

// voidIfPasskeyRequired reports whether a command must not be applied once the tenant requires a passkey: its session
// has shown none.
func (b *Base) voidIfPasskeyRequired(session [32]byte, cmd command.Command) bool {
	switch cmd := cmd.(type) {
	case command.AddPasskey:
		if cmd.First {
			return false // the rule holds already
		}
	case command.EndSession:
		return false
	}
	view := b.Store.View()
	s := view.Session(session)
	return b.RelyingParty != "" && view.Cluster().Since3() && s != nil && s.Passkey == ""
}
