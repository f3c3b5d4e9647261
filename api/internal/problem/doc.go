// Package problem maps errors to HTTP problem documents (RFC 9457). It has the only table from fault kinds to status
// codes, and defines the errors that exist only in HTTP.
package problem
