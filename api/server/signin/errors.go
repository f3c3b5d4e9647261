package signin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"cryptoserve/engine/fault"
)

// Detail is the message that a user receives for a rejected sign-in.
const Detail = "sign-in failed; start again"

const detailUnavailable = "the identity provider is unavailable"

// detailGroups is the error message for a sign-in in which the provider omitted the groups claim. Unlike the generic
// message in Detail, it reveals the cause. This is safe because the provider has already authenticated the user.
const detailGroups = "the identity provider omitted the groups claim because the user is in too many groups; " +
	"configure it to send application roles, and set groups_claim to that claim"

const op = "signin"

// Causes of a rejected sign-in, for the audit log.
const (
	CauseCookie       fault.Cause = "cookie"       // missing or invalid cookie
	CauseState        fault.Cause = "state"        // missing state, or state from another browser
	CauseExpired      fault.Cause = "expired"      // the state or the ID token is too old
	CauseReplay       fault.Cause = "replay"       // the state was used before
	CauseProvider     fault.Cause = "provider"     // unknown provider, or not the one that the sign-in began with
	CauseIssuer       fault.Cause = "issuer"       // issuer mismatch in the callback, ID token or discovery document
	CauseDenied       fault.Cause = "denied"       // the provider or the user declined
	CauseCode         fault.Cause = "code"         // missing or rejected authorization code
	CauseClient       fault.Cause = "client"       // the provider rejected the client ID or secret
	CauseSignature    fault.Cause = "signature"    // missing or malformed ID token, or wrong algorithm or signature
	CauseWeakKey      fault.Cause = "weak-key"     // the ID token is signed with a key that FIPS mode rejects
	CauseAudience     fault.Cause = "audience"     // the ID token is for another client
	CauseNonce        fault.Cause = "nonce"        // the ID token belongs to another sign-in
	CauseClaims       fault.Cause = "claims"       // another invalid claim in the ID token or profile
	CauseTenant       fault.Cause = "tenant"       // the ID token is from another Azure tenant
	CauseEmail        fault.Cause = "email"        // a verified email address is required but missing
	CauseDomain       fault.Cause = "domain"       // the email domain is not allowed
	CauseUnmanaged    fault.Cause = "unmanaged"    // no allowed domain manages the Google account
	CauseOrganization fault.Cause = "organisation" // not a member of an allowed GitHub organization
	CauseGroups       fault.Cause = "groups"       // the provider left the groups out of the ID token
)

// Causes that identify which step failed when a provider is unavailable.
const (
	CauseDiscovery fault.Cause = "discovery"
	CauseToken     fault.Cause = "token-endpoint"
	CauseKeys      fault.Cause = "keys"
	CauseProfile   fault.Cause = "profile"
	CauseUserInfo  fault.Cause = "userinfo" // also used when the response is for another user
	CauseFull      fault.Cause = "full"     // too many sign-ins in the last ten minutes
)

// denied returns the error for a failed sign-in. The user sees the same message for every cause.
func denied(cause fault.Cause) error { return fault.Wrap(fault.Unauthenticated, op, Detail, cause) }

// deniedFor attaches a user whom the provider has authenticated to the error that denies the sign-in. The account has
// the same form as in Users.SignIn.
func deniedFor(p *ProviderConfig, user *profile, err error) error {
	name := p.Name + "/" + cmp.Or(user.email, user.subject)
	return fault.ForAccount(err, fault.Account{Tenant: p.Tenant, Kind: "user", Name: name})
}

// ProviderUnavailable reports whether a sign-in failed because the provider gave no usable response.
func ProviderUnavailable(err error) bool {
	e, ok := errors.AsType[*fault.Error](err)
	return ok && e.Op == op && e.Kind == fault.Unavailable
}

// unavailable returns the error for a provider that gave no usable response. The result wraps err only if it is a
// connection, certificate or timeout error. Other errors are dropped because they may quote the response.
func unavailable(cause fault.Cause, err error) error {
	var (
		connection  *net.OpError
		certificate *tls.CertificateVerificationError
		reason      error
	)
	switch {
	case errors.As(err, &certificate):
		reason = certificate
	case errors.As(err, &connection):
		reason = connection
	case errors.Is(err, context.DeadlineExceeded):
		reason = context.DeadlineExceeded
	default:
		return fault.Wrap(fault.Unavailable, op, detailUnavailable, cause)
	}
	return fault.Wrap(fault.Unavailable, op, detailUnavailable, fmt.Errorf("%w: %w", reason, cause))
}
