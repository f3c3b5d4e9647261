package users

import "cryptoserve/engine/fault"

// Audit causes for a failed login. The user gets the same error for all of them. See appliance/docs/operate/sso.md and
// ldap.md for troubleshooting.
const (
	causeUser        fault.Cause = "user"        // unknown user name
	causePassword    fault.Cause = "password"    // wrong password
	causeNoPassword  fault.Cause = "no-password" // the user logs in through an identity provider
	causeAlgorithm   fault.Cause = "algorithm"   // the credential's algorithm is not allowed on this node
	causeDisabled    fault.Cause = "disabled"    // the user is disabled
	causeChanged     fault.Cause = "changed"     // the user was modified during the login
	causeTenant      fault.Cause = "tenant"      // the provider's tenant is unknown or disabled
	causeConsent     fault.Cause = "consent"     // the tenant has not allowed the provider
	causeRoles       fault.Cause = "roles"       // the provider maps the user to no role
	causeDirectory   fault.Cause = "directory"   // the LDAP directory is unavailable
	causeUnmanaged   fault.Cause = "unmanaged"   // a new user's account is not managed by the organization
	causePublic      fault.Cause = "public"      // a new user has only default roles, which any public account would get
	causeUnknownUser fault.Cause = "unknown-user"
	causeInvitation  fault.Cause = "invitation" // unknown, used or expired
	causeInviter     fault.Cause = "inviter"    // the inviter is no longer allowed to invite
	causeReplay      fault.Cause = "replay"     // the passkey assertion was replayed
	causeCounter     fault.Cause = "counter"    // the signature counter suggests a cloned passkey
	causePasskey     fault.Cause = "passkey"    // the passkey is unknown, another user's, or invalid
)
