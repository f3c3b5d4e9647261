package sdk

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"cryptoserve/api/client"
)

// The error types of package client, for errors.As.
type (
	// Error is an error response from the server.
	Error = client.Error
	// ConnectError reports an unreachable server or a failed connection.
	ConnectError = client.ConnectError
	// SourceError reports a failure to read the input of a stream.
	SourceError = client.SourceError
	// Kind is a class of Error.
	Kind = client.Kind
)

// The kinds of Error, for errors.Is. They are the same values as in package client.
var (
	ErrMalformed            = client.ErrMalformed
	ErrUnauthenticated      = client.ErrUnauthenticated
	ErrForbidden            = client.ErrForbidden
	ErrNotFound             = client.ErrNotFound
	ErrConflict             = client.ErrConflict
	ErrKeyState             = client.ErrKeyState
	ErrAlgorithmDisallowed  = client.ErrAlgorithmDisallowed
	ErrAlgorithmNotApproved = client.ErrAlgorithmNotApproved
	ErrDecryptFailed        = client.ErrDecryptFailed
	ErrContextMismatch      = client.ErrContextMismatch
	ErrTooLarge             = client.ErrTooLarge
	ErrRateLimited          = client.ErrRateLimited
	ErrNotLeader            = client.ErrNotLeader
	ErrHSMUnavailable       = client.ErrHSMUnavailable
	ErrAuditUnavailable     = client.ErrAuditUnavailable
	ErrLedgerUnavailable    = client.ErrLedgerUnavailable
	ErrUnavailable          = client.ErrUnavailable
	ErrStaleReplica         = client.ErrStaleReplica
	ErrInternal             = client.ErrInternal
	ErrMethodNotAllowed     = client.ErrMethodNotAllowed
	ErrUnsupportedMedia     = client.ErrUnsupportedMedia
	ErrLengthRequired       = client.ErrLengthRequired
	ErrHeadersTooLarge      = client.ErrHeadersTooLarge
	ErrRangeNotSatisfiable  = client.ErrRangeNotSatisfiable
)

// The errors of package client that do not come from the server, for errors.Is.
var (
	// ErrAnswer indicates an invalid response.
	ErrAnswer = client.ErrAnswer
	// ErrCut marks a stream that ended before the server reported it complete.
	ErrCut = client.ErrCut
	// ErrNoToken means that there is no usable access token.
	ErrNoToken = client.ErrNoToken
)

// hintError appends a suggested fix to an error.
type hintError struct {
	error

	hint string
}

// Error leaves out a node's advice about a revoked credential or a disabled application, because the hint has the
// exact command.
func (e *hintError) Error() string {
	text := e.error.Error()
	if apiErr, ok := errors.AsType[*client.Error](e.error); ok {
		superseded := apiErr.Reason == "revoked" || apiErr.Reason == "application-disabled"
		if superseded && apiErr.NextStep != "" {
			text = strings.Replace(text, "; "+apiErr.NextStep, "", 1)
		}
	}
	return text + ": " + e.hint
}

func (e *hintError) Unwrap() error { return e.error }

var settingNames = client.SettingNames{
	Server: "the server address", CA: "CRYPTOSERVE_CA (or 'cryptoserve login --ca FILE')",
	Timeout: "Config.Client.Timeout and the context's deadline",
}

// withHint appends a suggested fix to err, unless err already has one.
func withHint(err error) error {
	if err == nil {
		return nil
	}
	if _, done := errors.AsType[*hintError](err); done {
		return err
	}
	if apiErr, ok := errors.AsType[*client.Error](err); ok {
		if apiErr.Reason != "" {
			return err // the detail already names the fix
		}
		// After a 401 response, only the SDK knows how to replace its credential.
		if apiErr.NextStep != "" && apiErr.Status != http.StatusUnauthorized {
			return err
		}
		if kind := apiErr.Kind(); kind != nil {
			return &hintError{err, kind.Advice()}
		}
		return &hintError{err, "the response did not come from CryptoServe; check HTTPS_PROXY and any proxy in " +
			"front of the server"}
	}

	if err == context.DeadlineExceeded { //nolint:errorlint // callers may compare the unwrapped error
		return err
	}
	if advice := client.ConnectionAdvice(err, settingNames); advice != "" {
		return &hintError{err, advice}
	}
	return err
}
