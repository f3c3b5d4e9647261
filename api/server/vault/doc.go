// Package vault translates the HTTP API of HashiCorp Vault into calls of package engine, so that Vault clients work
// unchanged. It serves transit, KV version 2, logins and the status endpoints under /v1/.
//
// The package only parses requests and formats responses. Package server runs each Route through the pipeline of the
// native API (limits, quotas, authentication, audit of rejected requests and metrics), and the engine makes every
// authorization decision.
//
// Unlike the native API, the adapter ignores unknown fields and accepts numbers and booleans as strings, because real
// clients send them. An unsupported option that affects security is rejected by name (unsupported.go).
package vault
