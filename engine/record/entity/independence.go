package entity

import "cryptoserve/engine/record/stamp"

// ApprovalConflict is CommonController for a tenant's approval request that was created at the given time. It
// disregards who had control of an account that two users had vouched for by then; see User.VouchedAt.
func ApprovalConflict(requester, approver *User, first string, requestedAt int64) string {
	return CommonController(requester.asOf(requestedAt), approver.asOf(requestedAt), first)
}

// asOf returns the account as it counts for a request that was created at the given time.
func (u *User) asOf(requestedAt int64) *User {
	vouchedFor := u.VouchedAt != 0 && u.VouchedAt <= requestedAt
	if !vouchedFor || u.PasswordBy != "" { // another user still knows the password
		return u
	}

	independent := *u
	independent.Controls = nil
	return &independent
}

// EndVouching makes all of the account's Controls count again.
func (u *User) EndVouching() {
	u.VouchedAt = 0
	u.Vouched = stamp.Stamp{}
}

// RecordReset records who controls the account after another user has reset its password. The argument is that user's
// ControlBy.
func (u *User) RecordReset(by []Control) {
	before := Recoveries(u.Controls)
	if len(u.Passkeys) > 0 { // a previous holder of the account may have added a passkey
		before = u.Controls
	}

	u.Controls = AddControls(by, before)
	u.EndVouching()
}
