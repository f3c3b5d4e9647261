package usecase

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// A tenant can require passkeys for users with certain roles (appliance/docs/internals/adr/0032-passkeys.md). The
// requirement is enforced per session. Such a user can still log in without a passkey, but must then present or enroll
// a passkey before the session is fully usable.

// PasskeyNeed is the passkey step that a user must complete before a session is fully usable.
type PasskeyNeed string

// Values of PasskeyNeed.
const (
	PasskeyNotNeeded     PasskeyNeed = ""
	PasskeyPresentNeeded PasskeyNeed = "show" // the user has a passkey
	PasskeyEnrollNeeded  PasskeyNeed = "add"  // the user has no passkey for this relying party
)

// RelyingParty returns the WebAuthn relying party ID. If it is empty, this node neither accepts nor requires passkeys.
func (b *Base) RelyingParty() string {
	if id := b.relyingParty.Load(); id != nil {
		return *id
	}
	return ""
}

// SetRelyingParty replaces the WebAuthn relying party ID.
func (b *Base) SetRelyingParty(id string) { b.relyingParty.Store(&id) }

// NeedsPasskey returns the passkey step that a session still requires. A node with passkeys disabled requires none.
// Service users are exempt.
func (b *Base) NeedsPasskey(tenant *entity.Tenant, u *entity.User, s *entity.Session) PasskeyNeed {
	switch id := b.RelyingParty(); {
	case id == "" || u.Service || s.Passkey != "" || !tenant.EffectiveSettings().NeedsPasskey(u.Roles):
		return PasskeyNotNeeded
	case u.HasPasskeyFor(id):
		return PasskeyPresentNeeded
	default:
		return PasskeyEnrollNeeded
	}
}

// requirePasskey denies an action if the user's role requires a passkey and the session was not authenticated with one.
// Actions for which rbac.AllowedBeforePasskey is true are exempt.
func (b *Base) requirePasskey(s *rbac.Subject, u *entity.User, action rbac.Action) error {
	if rbac.AllowedBeforePasskey(action) {
		return nil
	}
	view := b.Store.View()
	session := view.Session(s.Session)
	if session == nil {
		return ErrNotAuthenticated // revoked concurrently
	}

	need := b.NeedsPasskey(view.Tenant(u.Tenant).Record(), u, session)
	switch {
	case need == PasskeyNotNeeded || !b.mustChoosePasswordFirst(u):
		return need.err()
	case action == rbac.ChangePassword:
		return nil
	default:
		return errPasswordThenPasskey
	}
}

const causePasskey fault.Cause = "passkey"

// err returns an error that tells the user how to complete the passkey step, or nil if no step is needed.
func (n PasskeyNeed) err() error {
	switch n {
	case PasskeyPresentNeeded:
		return ErrPasskeyNotPresented
	case PasskeyEnrollNeeded:
		return fault.Wrap(fault.Forbidden, "engine.passkey", "your role requires a passkey; log in to the console "+
			"in a browser and add one", causePasskey)
	default:
		return nil
	}
}

// ErrPasskeyNotPresented is returned if a user who must use their passkey logged in without it.
var ErrPasskeyNotPresented = fault.Wrap(fault.Forbidden, "engine.passkey",
	"your role requires a passkey, but you logged in without one; log in to the console with your passkey. For "+
		"the CLI, run 'cryptoserve login' without --user and approve the login in the console", causePasskey)

// voidIfPasskeyRequired reports whether a command comes from a session that was not authenticated with a passkey. The
// state machine rejects such a command if, at apply time, the tenant requires a passkey for the user.
func (b *Base) voidIfPasskeyRequired(session [32]byte, cmd command.Command) bool {
	switch cmd := cmd.(type) {
	case command.AddPasskey:
		if cmd.First {
			return false // enrolling the first passkey cannot require a passkey
		}
	case command.SetPassword:
		if cmd.By == "" && b.mustChoosePasswordFirst(b.Store.View().User(cmd.User)) {
			return false
		}
	case command.EndSession:
		return false
	}
	s := b.Store.View().Session(session)
	return b.RelyingParty() != "" && s != nil && s.Passkey == ""
}
