// Package transport connects the nodes of a cluster over one TCP port with mutual TLS 1.3. It is independent of Raft,
// the replicated state and the HSM.
//
// The client offers exactly one ALPN protocol (RFC 7301), which selects the service:
//
//	cryptoserve-raft/1  Raft stream                   member certificate required
//	cryptoserve-node/1  peer RPCs                     member certificate required
//	cryptoserve-join/1  the HTTP handler Config.Join  no client certificate
//
// # Peer authentication
//
// Every member holds the cluster CA key in its HSM and issues its own certificate, and a removed node still could. A
// valid chain is therefore not sufficient. Each side accepts a peer only if its certificate is issued by the CA, has
// the single URI cryptoserve://CLUSTER/NODE, and contains the key that Config.Member returns for that node. The dialer
// also verifies that it reached the expected node. Session resumption is disabled, so every connection is verified in
// full, and Recheck verifies open connections again.
//
// # Grace keys
//
// The node key is in the HSM. So that members can reconnect during an outage, each also has a grace key in memory. A
// peer accepts that key in place of the registered one while it holds an endorsement: the node key's signature over the
// grace key, a lifetime and the peer's own random challenge. The peer counts the lifetime from when it sent the
// challenge, so an endorsement cannot be replayed, prepared in advance or renewed without the HSM. All other checks
// still apply, so a removal ends it.
//
// # Connections
//
// Raft streams and RPC connections start with an 8-byte welcome from the server: its wall clock in Unix nanoseconds,
// big-endian. The welcome confirms that the client was accepted, which the TLS 1.3 handshake does not.
//
// Each pair of nodes has one multiplexed RPC connection per direction, so a call needs no handshake or HSM signature.
// Integers in frames are big-endian:
//
//	frame     length u32 (of the rest) | kind u8 | id u64 | body
//	request   1: timeout u32 (ms) | method length u8 | method | request
//	response  2: wall clock i64 (ns) | elapsed i64 (ns) | response
//	error     3: wall clock i64 (ns) | elapsed i64 (ns) | code length u8 | code | detail
//	cancel    4: empty; the caller has abandoned request id
//	ping      5: empty
//	pong      6: wall clock i64 (ns) | 0 i64
//
// If a peer sends nothing for two seconds after a ping, the connection is closed and the next call redials.
package transport
