// Package transport serves KMIP messages over mutual TLS, either directly or with the HTTPS profile. It bounds what a
// client can consume and checks the TTLV structure of each message, and leaves everything else to a Handler. See ADR 54.
package transport
