package transport

import (
	"errors"
	"fmt"
	"net"
)

var (
	// ErrUnreachable means that the request did not reach the peer, so it is safe to retry.
	ErrUnreachable = errors.New("peer unreachable")
	// ErrInterrupted means that the request was sent but no response arrived. It may or may not have been executed.
	ErrInterrupted = errors.New("no response from the peer, outcome unknown")
	// ErrRefused means that one node does not accept the other as a member. It accompanies ErrUnreachable.
	ErrRefused = errors.New("not accepted as a member of the cluster")
	// ErrPostdated means that the peer's certificate is not yet valid by this node's clock. It accompanies ErrRefused.
	ErrPostdated = errors.New("the peer's certificate is not yet valid")
	// ErrTooLarge means that a request exceeds MaxMessageBytes and was not sent.
	ErrTooLarge = errors.New("message too large for a peer RPC")
	// ErrClosed means that the local transport is closed.
	ErrClosed = errors.New("the transport is closed")
)

// RemoteError codes used by this package. A handler can use its own by returning a *RemoteError.
const (
	CodeInternal = "internal"  // the handler panicked or returned a private error
	CodeBusy     = "busy"      // the peer is at its limit of concurrent calls from this node
	CodeNotReady = "not-ready" // the peer has no handler yet
	CodeTooLarge = "too-large" // the response exceeds MaxMessageBytes

	// codeTimeout means that the handler timed out. The caller sees ErrInterrupted.
	codeTimeout = "timeout"
)

// RemoteError is an error response from the peer.
type RemoteError struct {
	Code   string // stable, at most 255 bytes
	Detail string // human-readable; truncated to 4 KiB
}

func (e *RemoteError) Error() string {
	if e.Detail == "" {
		return "peer returned an error: " + e.Code
	}
	return "peer returned an error: " + e.Code + ": " + e.Detail
}

// certificateError explains to an operator why this node rejected a certificate.
type certificateError struct {
	reason string
	node   string // from the certificate; empty if not yet verified
	// outsideValidity is set if the certificate is expired or not yet valid by this node's clock.
	outsideValidity bool
	postdated       bool // not yet valid
}

func (r *certificateError) Error() string { return r.reason }

func (r *certificateError) Unwrap() []error {
	if r.postdated {
		return []error{ErrRefused, ErrPostdated}
	}
	return []error{ErrRefused}
}

func rejectCertificate(node, format string, args ...any) error {
	return &certificateError{reason: fmt.Sprintf(format, args...), node: node}
}

// rejectedByPeer reports whether err is a TLS alert with which the peer rejected this node's certificate (RFC 8446
// section 6.2: bad_certificate or certificate_required).
func rejectedByPeer(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" || op.Err == nil {
		return false
	}
	s := op.Err.Error()
	return s == "tls: bad certificate" || s == "tls: certificate required"
}
