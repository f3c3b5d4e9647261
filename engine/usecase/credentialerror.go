package usecase

import (
	"cmp"

	"cryptoserve/engine/fault"
)

// CredentialError explains why a workload's token, or a credential with a verified signature, was rejected. Unlike
// other authentication failures, its reason and message are returned to the caller, so they must not contain any part
// of a tenant's configuration.
type CredentialError struct {
	Kind    fault.Kind // Unauthenticated by default; Unavailable if an issuer's keys could not be fetched
	Reason  fault.Cause
	Message string
	Cause   error // for the audit record; Reason by default
	// Tenant and Subject identify a workload in the audit record. They are set only if the signature was valid.
	Tenant, Subject string
}

// Errors for a credential that was authenticated, but is no longer valid.
var (
	ErrRevoked = &CredentialError{
		Reason: "revoked", Message: "the credential was revoked; obtain a new token, or replace a credential file " +
			"with 'cryptoserve app client-key add APPLICATION --out-dir DIR'",
	}
	ErrApplicationDisabled = &CredentialError{
		Reason: "application-disabled", Message: "the application is disabled; ask an administrator to run " +
			"'cryptoserve app enable APPLICATION'",
	}
	ErrTenantDisabled = &CredentialError{
		Reason: "tenant-disabled", Message: "the tenant is disabled or deleted; ask an operator",
	}
)

// Because returns a copy of e with another cause for the audit record.
func (e *CredentialError) Because(cause error) *CredentialError {
	next := *e
	next.Cause = cause
	return &next
}

func (e *CredentialError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the equivalent fault.Error.
func (e *CredentialError) Unwrap() error {
	return fault.Wrap(cmp.Or(e.Kind, fault.Unauthenticated), "authenticate", e.Message, cmp.Or(e.Cause, error(e.Reason)))
}
