package entity

import "slices"

// initialPasswordControl is a pseudo user ID. In User.Controls, it stands for everyone who knew the initial password of
// an account that created this account or gave it a credential. The entry outlasts that password, because its owner
// may not have been the one who used it. Like the other entries, it is inherited, and a password reset replaces it.
const initialPasswordControl = "initial-password"

// IsInitialPassword reports whether c stands for the holders of an initial password instead of a user.
func (c Control) IsInitialPassword() bool { return c.User == initialPasswordControl }

// WithoutInitialPassword returns a copy of list without the entry for the holders of an initial password.
func WithoutInitialPassword(list []Control) (rest []Control) {
	for _, c := range list {
		if !c.IsInitialPassword() {
			rest = append(rest, c)
		}
	}
	return rest
}

// FromInitialPassword reports whether the account was created, or given a credential, with another account's initial
// password.
func (u *User) FromInitialPassword() bool {
	return slices.ContainsFunc(u.Controls, Control.IsInitialPassword)
}

// HolderUnknown reports whether anyone who has seen an initial password could be using the account. Such an account
// neither requests nor approves, under the cluster's rule or a tenant's. It is always false before cluster protocol
// version 9.
func (u *User) HolderUnknown() bool { return u.InitialPassword || u.FromInitialPassword() }

// Counts reports whether u's request or approval can count under the cluster's rule. Recording an approver establishes
// who holds that account, but not who knows its password.
func (p DualControl) Counts(u *User) bool {
	if p.IsApprover(u) {
		return !u.InitialPassword
	}
	return !u.HolderUnknown()
}

// WithInitialPassword returns the operators on whom the rule depends and who have not chosen a password yet.
func (p DualControl) WithInitialPassword() []*User {
	return slices.DeleteFunc(slices.Clone(p.Operators), func(o *User) bool {
		takesPart := !p.Recorded() || p.IsApprover(o)
		return !o.InitialPassword || !takesPart
	})
}

// CopyPassword gives u the password of another version of the same account, with the record of who knows it.
func (u *User) CopyPassword(from *User) {
	u.Password = from.Password
	u.PasswordBy = from.PasswordBy
	u.InitialPassword = from.InitialPassword
}

// RemovePassword leaves u without a password.
func (u *User) RemovePassword() { u.CopyPassword(&User{}) }
