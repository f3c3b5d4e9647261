// Package problem maps errors to HTTP problem documents (RFC 9457). It is the only place where error kinds (fault.Kind)
// are mapped to status codes. It also defines the HTTP-specific errors.
package problem
