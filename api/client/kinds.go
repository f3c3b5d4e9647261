package client

// Kind is a class of server error. Test for it with errors.Is:
//
//	if errors.Is(err, client.ErrForbidden) { ... }
//
// Its message includes a suggested fix.
type Kind struct{ code, advice string }

func (k *Kind) Error() string { return k.code + ": " + k.advice }

// Code returns the error code used in problem documents.
func (k *Kind) Code() string { return k.code }

// Advice returns the suggested fix.
func (k *Kind) Advice() string { return k.advice }

// The kinds of server error.
var (
	ErrMalformed            = &Kind{"malformed-request", "correct what the error names"}
	ErrUnauthenticated      = &Kind{"unauthenticated", "the token has ended or was revoked: get another with 'cryptoserve app register NAME --save', or 'cryptoserve login' for a session"}
	ErrForbidden            = &Kind{"forbidden", "check the name of the context, have an administrator grant it to the application, or read what the error says of a policy"}
	ErrNotFound             = &Kind{"not-found", "compare the name with the list, or update the program of the node"}
	ErrConflict             = &Kind{"conflict", "read the present state, and decide again"}
	ErrKeyState             = &Kind{"key-state", "ask an administrator to resume or to rotate the key: 'cryptoserve context versions NAME' shows it"}
	ErrAlgorithmDisallowed  = &Kind{"algorithm-disallowed", "leave the algorithm to the context, or choose one that its policy allows"}
	ErrAlgorithmNotApproved = &Kind{"algorithm-not-approved", "choose a FIPS-approved algorithm: 'cryptoserve algorithms' lists them"}
	ErrDecryptFailed        = &Kind{"decrypt-failed", "give the whole ciphertext, with the context and the associated data that it was encrypted with"}
	ErrContextMismatch      = &Kind{"context-mismatch", "name the context that the ciphertext belongs to"}
	ErrTooLarge             = &Kind{"too-large", "send less at once, or use a stream"}
	ErrRateLimited          = &Kind{"rate-limited", "wait for RetryAfter, or ask an administrator for a higher limit"}
	ErrNotLeader            = &Kind{"not-leader", "try again in some seconds"}
	ErrHSMUnavailable       = &Kind{"hsm-unavailable", "try again; if it lasts, an operator has to look at the node's token"}
	ErrAuditUnavailable     = &Kind{"audit-unavailable", "try again; if it lasts, an operator has to look at the node's disk"}
	ErrLedgerUnavailable    = &Kind{"ledger-unavailable", "look whether the change was made before you repeat it: the nodes did not agree in time"}
	ErrUnavailable          = &Kind{"unavailable", "try again, or ask another node: 'cryptoserve status' says what is wrong"}
	ErrStaleReplica         = &Kind{"stale-replica", "try again, or ask another node: this one has lost the others"}
	ErrInternal             = &Kind{"internal", "give an operator the request id: the node's log has the cause"}

	ErrMethodNotAllowed    = &Kind{"method-not-allowed", "update the program of the node, or this one"}
	ErrUnsupportedMedia    = &Kind{"unsupported-media-type", "update the program of the node, or this one"}
	ErrLengthRequired      = &Kind{"length-required", "give a range a source whose length is known"}
	ErrHeadersTooLarge     = &Kind{"headers-too-large", "shorten the associated data of the stream"}
	ErrRangeNotSatisfiable = &Kind{"range-not-satisfiable", "begin the range before the end of the plaintext"}
)

// Kinds returns all error kinds.
func Kinds() []*Kind {
	return []*Kind{
		ErrMalformed, ErrUnauthenticated, ErrForbidden, ErrNotFound, ErrConflict, ErrKeyState, ErrAlgorithmDisallowed, ErrAlgorithmNotApproved,
		ErrDecryptFailed, ErrContextMismatch, ErrTooLarge, ErrRateLimited, ErrNotLeader, ErrHSMUnavailable, ErrAuditUnavailable,
		ErrLedgerUnavailable, ErrUnavailable, ErrStaleReplica, ErrInternal, ErrMethodNotAllowed, ErrUnsupportedMedia, ErrLengthRequired,
		ErrHeadersTooLarge, ErrRangeNotSatisfiable,
	}
}

// Is reports whether the target is the error's Kind.
func (e *Error) Is(target error) bool {
	k, ok := target.(*Kind)
	return ok && k.code == e.Code
}

// Kind returns the error's kind, or nil if its code is unknown, as in a response from a proxy.
func (e *Error) Kind() *Kind {
	for _, k := range Kinds() {
		if k.code == e.Code {
			return k
		}
	}
	return nil
}
