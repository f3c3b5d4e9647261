// Package server implements the appliance's REST API over HTTPS.
//
// Every route in the route table (routes.go) uses the same pipeline:
//
//	router -> request ID, source -> subject (api/server/auth) -> size-limited body -> strict JSON -> engine -> response
//
// Package internal/codec decodes JSON, using field tables for the most frequent bodies and the types of package wire
// for the rest, with the same strictness and errors. Package internal/conn manages connections, and package bootstrap
// serves a node that is unprovisioned or sealed. The routes of package vault use the same pipeline with their own
// decoder and error format (vault.go). Server.admit (admission.go) admits the requests of both, and those of KMIP.
//
// Package engine authorizes each operation and writes its audit record. A request that fails before it reaches the
// engine is recorded through Admission.Reject, so every request to an audited route is recorded before its response is
// sent. Package internal/problem maps every error to an application/problem+json document.
//
// # Buffers
//
// A pooled exchange owns all of a request's memory: the body, the decoded byte strings, the engine's result and the
// response. Secrets are zeroized before the exchange returns to the pool, and large buffers are not retained with it.
// A large request releases each buffer after its last use, so that only the response is held while it is being sent.
// Copies inside net/http and crypto/tls cannot be zeroized.
//
// # Streams
//
// A stream (streams.go) is not buffered in memory: the engine reads from and writes to the connection one segment at a
// time. A concurrency limit and an idle timeout replace the per-request timeouts. An error before the response starts
// is returned as a problem document. A later error aborts the connection without sending the completion trailer.
//
// # Shutdown
//
// After Server.AnnounceShutdown, /health/ready returns 503 and each response closes its connection. Server.Shutdown
// also stops accepting connections, gives idle connections a short grace period for a final request, and waits for
// in-flight requests.
//
// Requests that net/http rejects itself, such as those with oversized headers, never reach a handler. They get a plain
// text response and no audit record.
package server
