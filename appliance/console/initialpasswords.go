package console

import "cryptoserve/api/wire"

// initialPasswordAlert asks a user who has an initial password to replace it, and tells a user whose account derives
// from one. It returns nil for other users.
func (v *request) initialPasswordAlert() *alert {
	self := &v.user.User
	if !self.InitialPassword {
		return restrictionAlert(self.ApprovalRestriction())
	}

	lines := []string{
		"Someone else has seen your password. Until you choose your own, you cannot request or approve anything under " +
			"dual control, or add a passkey.",
	}
	if self.FromInitialPassword {
		lines = append(lines, "Even then, "+self.ApprovalRestriction()+".")
	}
	return &alert{Level: "warn", Buttons: []link{changePasswordLink()}, Lines: lines}
}

// restrictionAlert shows why an account cannot request or approve. It returns nil if there is no restriction.
func restrictionAlert(restriction string) *alert {
	if restriction == "" {
		return nil
	}
	return &alert{Level: "warn", Lines: []string{"Restricted account: " + restriction + "."}}
}

// restrictionSections is restrictionAlert for the result of an operation.
func restrictionSections(restriction string) []section {
	warning := restrictionAlert(restriction)
	if warning == nil {
		return nil
	}
	return []section{{Alerts: []alert{*warning}}}
}

// derivedAccountSections warns if an operation has left an account that its holder cannot make count.
func derivedAccountSections(u *wire.User) []section {
	if !u.FromInitialPassword {
		return nil
	}
	return restrictionSections(u.ApprovalRestriction())
}

// newCredentialSections is derivedAccountSections for a user who was just given a password or a token.
func newCredentialSections(v *request, id string) []section {
	u, _ := v.api.User(v.ctx, id) // the change has succeeded in any case
	return derivedAccountSections(&u)
}
