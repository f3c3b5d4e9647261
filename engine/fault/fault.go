// Package fault defines the appliance's error type. Every error that crosses a package boundary has a Kind, which alone
// determines what the caller may learn.
//
// An Error has three parts: the kind, which becomes the API problem type and the audit code; a public detail message;
// and the cause, which never leaves the node.
package fault

import (
	"errors"
	"fmt"
	"time"
)

// Kind is a class of failure. The zero Kind is Unknown and is treated as Internal everywhere.
type Kind uint8

// Error kinds. Their codes are part of the API: add new ones, but never change existing ones.
const (
	Unknown Kind = iota
	Malformed
	Unauthenticated
	Forbidden
	NotFound
	Conflict
	KeyState
	AlgorithmDisallowed
	DecryptFailed
	ContextMismatch
	TooLarge
	RateLimited
	NotLeader
	HSMUnavailable
	AuditUnavailable
	LedgerUnavailable
	Unavailable
	Internal
	AlgorithmNotApproved
	StaleReplica

	kindEnd
)

var codes = [kindEnd]string{
	Unknown:              "internal",
	Malformed:            "malformed-request",
	Unauthenticated:      "unauthenticated",
	Forbidden:            "forbidden",
	NotFound:             "not-found",
	Conflict:             "conflict",
	KeyState:             "key-state",
	AlgorithmDisallowed:  "algorithm-disallowed",
	DecryptFailed:        "decrypt-failed",
	ContextMismatch:      "context-mismatch",
	TooLarge:             "too-large",
	RateLimited:          "rate-limited",
	NotLeader:            "not-leader",
	HSMUnavailable:       "hsm-unavailable",
	AuditUnavailable:     "audit-unavailable",
	LedgerUnavailable:    "ledger-unavailable",
	Unavailable:          "unavailable",
	Internal:             "internal",
	AlgorithmNotApproved: "algorithm-not-approved",
	StaleReplica:         "stale-replica",
}

// Kinds returns every kind except Unknown, in order, for tables and tests that must be complete.
func Kinds() []Kind {
	all := make([]Kind, 0, int(kindEnd)-1)
	for k := Unknown + 1; k < kindEnd; k++ {
		all = append(all, k)
	}
	return all
}

// Code returns the kind's stable name, as used in the API and the audit log.
func (k Kind) Code() string {
	if k >= kindEnd {
		return codes[Internal]
	}
	return codes[k]
}

// Error implements the error interface, so that a Kind can be the target of errors.Is.
func (k Kind) Error() string { return k.Code() }

// Retryable reports whether the same request may succeed later.
func (k Kind) Retryable() bool {
	switch k {
	case RateLimited, NotLeader, HSMUnavailable, AuditUnavailable, LedgerUnavailable, Unavailable, StaleReplica:
		return true
	default:
		return false
	}
}

// Cause is a fixed reason code, such as "signature" or "tag", that is written to the audit log but never returned to
// the caller. It is an error that wraps nothing, so it comes last in an error chain.
type Cause string

func (c Cause) Error() string { return string(c) }

// CauseOf returns the Cause in err's chain, or "" if there is none.
func CauseOf(err error) Cause {
	c, _ := errors.AsType[Cause](err)
	return c
}

// Field describes an invalid request field. It never contains the field's value.
type Field struct {
	Name   string
	Detail string
}

// Error describes a failed operation. Detail and Fields are returned to the caller; Err may appear only in the node's
// log.
type Error struct {
	Kind   Kind
	Op     string
	Detail string
	Fields []Field
	// RetryAfter is how long to wait before retrying, or 0 if unknown. It applies only to retryable kinds.
	RetryAfter time.Duration
	// KeyID is the key version whose state caused the error. It is for the audit record, and never shown to the caller.
	KeyID string
	Err   error
}

// ForKey returns a copy of e with a KeyID.
func (e *Error) ForKey(keyID string) *Error {
	named := *e
	named.KeyID = keyID
	return &named
}

// KeyOf returns the KeyID of the Error in err's chain, or "".
func KeyOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.KeyID
	}
	return ""
}

// New returns an Error without a cause.
func New(kind Kind, op, detail string) *Error {
	return &Error{Kind: kind, Op: op, Detail: detail}
}

// Wrap returns an Error with a cause. The cause is for the node's log; the detail is for the caller.
func Wrap(kind Kind, op, detail string, err error) *Error {
	return &Error{Kind: kind, Op: op, Detail: detail, Err: err}
}

// BadField returns a Malformed error for one request field. detail states the problem or the requirement.
func BadField(name, detail string) *Error {
	return &Error{
		Kind: Malformed, Op: "request", Detail: "invalid request field", Fields: []Field{{Name: name, Detail: detail}},
	}
}

func (e *Error) Error() string {
	s := e.Op + ": " + e.Kind.Code()
	if e.Detail != "" {
		s += ": " + e.Detail
	}
	if e.Err != nil {
		s += fmt.Sprintf(" (%v)", e.Err)
	}
	return s
}

func (e *Error) Unwrap() error { return e.Err }

// Is reports whether the target is this error's kind, so that errors.Is(err, fault.Forbidden) works.
func (e *Error) Is(target error) bool {
	k, ok := target.(Kind)
	return ok && k == e.Kind
}

// RetryAfterOf returns the first nonzero RetryAfter in err's chain, or 0.
func RetryAfterOf(err error) time.Duration {
	for err != nil {
		e, ok := errors.AsType[*Error](err)
		if !ok {
			return 0
		}
		if e.RetryAfter > 0 {
			return e.RetryAfter
		}
		err = e.Err
	}
	return 0
}

// Of returns the kind of the outermost Error in err's chain. It returns Internal if there is none, and Unknown if err
// is nil.
func Of(err error) Kind {
	if err == nil {
		return Unknown
	}
	if e, ok := errors.AsType[*Error](err); ok && e.Kind != Unknown {
		return e.Kind
	}
	if k, ok := errors.AsType[Kind](err); ok && k != Unknown {
		return k
	}
	return Internal
}
