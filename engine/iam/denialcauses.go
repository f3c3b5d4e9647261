package iam

import "cryptoserve/engine/fault"

// Why a sign-in was refused, for the auditor: the person gets one answer for all. docs/operate/sso.md says what to do about each.
const (
	causeUser        fault.Cause = "user"        // no user has the name
	causePassword    fault.Cause = "password"    // the password is wrong
	causeNoPassword  fault.Cause = "no-password" // the user signs in at an identity provider
	causeAlgorithm   fault.Cause = "algorithm"   // this node may not compare the stored password
	causeDisabled    fault.Cause = "disabled"    // the user is disabled
	causeChanged     fault.Cause = "changed"     // the user was changed during the sign-in
	causeTenant      fault.Cause = "tenant"      // the provider's tenant is unknown or disabled
	causeRoles       fault.Cause = "roles"       // the provider gives no role
	causeUnknownUser fault.Cause = "unknown-user"
	causeInvitation  fault.Cause = "invitation" // unknown, used or expired
	causeInviter     fault.Cause = "inviter"    // its author may no longer invite
	causeReplay      fault.Cause = "replay"     // the passkey's answer was used before
	causeCounter     fault.Cause = "counter"    // the passkey has signed more often elsewhere
	causePasskey     fault.Cause = "passkey"    // it is unknown, of another user, or does not prove anything
)
