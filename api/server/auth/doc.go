// Package auth authenticates request credentials and issues application tokens.
//
// There are six kinds of credential:
//
//   - An access token is a JWT signed with the application's own Ed25519 key (EdDSA, RFC 8037) and valid for one
//     hour. The appliance or the application itself may sign it.
//   - A refresh token is a JWT authenticated with HMAC-SHA-256 under a key derived from the master key. It is valid
//     for 30 days, or until its replacement is first used.
//   - A session token is 32 random bytes and identifies a user's session.
//   - An opaque token is 32 random bytes and identifies an application. A user issues it, or the application obtains it
//     by logging in with a secret ID, a client certificate or a workload token.
//   - A client certificate identifies an application by its public key.
//   - A workload token is a JWT of an external issuer that a tenant trusts. It is verified with that issuer's keys,
//     and a rejection states its reason; see VerifyWorkload.
//
// Verifier follows RFC 8725. Each kind of the appliance's own tokens has one fixed algorithm. The verification key
// comes from the record that the subject claim names, never from the token. Issuer, audience, type, tenant, key ID and
// times are all required. Critical extensions (crit) and duplicate members are rejected. Every failure returns the same
// message to the caller until the signature has verified, and its reason after that.
//
// A subject establishes identity only. Package engine authorizes each operation against the current records, so a
// verified token can be cached until it expires.
package auth
