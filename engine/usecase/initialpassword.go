package usecase

import (
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

const (
	opInitialPassword                = "engine.initial-password"
	causeInitialPassword fault.Cause = "initial-password"
)

// ErrPasskeyNeedsOwnPassword is returned if a user with an initial password tries to add a passkey, which would outlast
// that password.
var ErrPasskeyNeedsOwnPassword = fault.Wrap(fault.Forbidden, opInitialPassword, "you cannot add a passkey while you "+
	"have a password that someone else has seen; choose your own with 'cryptoserve passwd'", causeInitialPassword)

var errPasswordThenPasskey = fault.Wrap(fault.Forbidden, "engine.passkey", "your role requires a passkey; choose your own "+
	"password with 'cryptoserve passwd', then log in to the console in a browser and add one", causePasskey)

// RequireKnownHolder returns an error if an account can neither request nor approve; see entity.User.HolderUnknown.
func RequireKnownHolder(u *entity.User) error {
	if !u.HolderUnknown() {
		return nil
	}

	const derived = " cannot request or approve, because the account or its credential was issued by a user who still " +
		"had an initial password; have that user run 'cryptoserve passwd' and then "

	var detail string
	switch {
	case u.InitialPassword:
		detail = " cannot request or approve with a password that someone else has seen; choose a new one with " +
			"'cryptoserve passwd'"
	case u.Service:
		detail = derived + "create a new service user"
	default:
		detail = derived + "replace the account through a new invitation"
	}
	return fault.Wrap(fault.Forbidden, opInitialPassword, u.Name+detail, causeInitialPassword)
}

// RequireParticipant returns an error if the cluster's rule applies to a user whose requests and approvals do not
// count. Call it before storing a request. The user is nil if the caller is the appliance.
func RequireParticipant(p entity.DualControl, u *entity.User) error {
	if u == nil || p.Counts(u) || p.Satisfied(nil, u) {
		return nil
	}
	return RequireKnownHolder(u)
}

// mustChoosePasswordFirst reports whether a user can add the passkey that their role requires only after changing
// their password. That change then needs no passkey.
func (b *Base) mustChoosePasswordFirst(u *entity.User) bool {
	return u != nil && u.InitialPassword && !u.HasPasskeyFor(b.RelyingParty())
}
