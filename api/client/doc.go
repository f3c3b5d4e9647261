// Package client is the low-level Go client for the CryptoServe API. It covers every operation and depends only on the
// standard library. Most applications should use package sdk, which is built on it. Test vectors for SDKs in any
// language are in api/testdata/vectors.json.
//
// A Client is configured with one server or the nodes of a cluster, a CA and a TokenSource. Given several nodes, it
// fails over among them.
//
//	ca, err := os.ReadFile("ca.pem")
//	...
//	c, err := client.New(client.Config{Server: "https://node-1:8443", CA: ca, Token: client.StaticToken(token)})
//	...
//	resp, err := c.Encrypt(ctx, wire.EncryptRequest{Plaintext: secret, Context: "user-pii"})
//
// # Streams
//
// EncryptStream, DecryptStream and DecryptRange process data of any size in constant memory. A Stream returns only
// authenticated plaintext, but the plaintext may be truncated unless Read returns io.EOF.
//
//	_, _, err = c.DecryptTo(ctx, temporaryFile, "user-pii", nil, encryptedFile)
//	if errors.Is(err, client.ErrCut) { ... } // discard the output
//
// # Errors
//
// An error response (RFC 9457) is returned as an *Error. Branch on its Code:
//
//	var problem *client.Error
//	if errors.As(err, &problem) && problem.Code == "decrypt-failed" { ... }
//
// A connection failure is returned as a *ConnectError. Neither type contains plaintext or tokens.
//
// # Retries
//
// A call is retried with exponential backoff and jitter after a retryable error or a connection failure. Cryptographic
// operations and reads are always safe to retry. Other operations, such as refresh, rotate, create and import, are
// retried only if the request is known not to have executed. A stream is retried only before the response begins, and
// only if its source is seekable or still unread. The client honors Retry-After (RFC 9110 section 10.2.3), and gives up
// if it exceeds Retry.MaxWait. Config.Timeout limits all attempts together.
//
// # Failover
//
// With several nodes, the client probes a node's liveness when an attempt has taken 200 ms. If the node does not
// respond within 400 ms, an attempt that is safe to retry moves to another node. A node that is unresponsive or not
// serving receives no calls until a background readiness probe succeeds, unless all nodes are down.
//
// # Outages
//
// Once all nodes have been silent for Config.Timeout, the client sends one call per second. The others fail immediately
// with a *ConnectError whose Sent is false, until any response arrives or the client has been idle for a minute.
package client
