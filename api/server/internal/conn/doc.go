// Package conn is the HTTP plumbing that the API server and the bootstrap server share: a listener with a connection
// quota, TLS settings, the server's error log, request IDs, common headers, and read-ahead for streamed request bodies.
package conn
