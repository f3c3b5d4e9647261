// Package classify derives protection requirements, with a rationale, from a context's data classification.
//
// Users specify four layers: the kind of data (DataIdentity), legal requirements (Regulatory), expected adversaries
// (ThreatModel) and usage (AccessPatterns). Resolve computes the fifth, Derived: minimum strength, algorithm, rotation
// period, audit level and a suite for the context's named keys. Resolve is pure, but its rules may change between
// versions. Only the layers and the chosen values are therefore replicated, and applying a command must never call
// Resolve.
//
// # Rules
//
//	bits       critical, high: 256; medium, low: 128; a nation state or quantum resistance raises it to 256
//	quantum    a quantum adversary; a lifetime over 10 years; or over 5 years against a nation state
//	rotation   30, 90, 180, 365 days from critical to low; at most 90 under PCI-DSS and HIPAA
//	audit      full, detailed, standard, minimal from critical to low
//	hardware   preferred for high frequency, latency below 10 ms or more than 1000 operations/s
//	algorithm  quantum: P256MLKEM768+AES-256-GCM, or AES-256-GCM for streams
//	           in_use: AES-256-GCM-SIV; in_transit, streaming: AES-256-GCM; at_rest: AES-256-GCM or AES-128-GCM
//	suite      critical: ECDSA-P384 or ML-DSA-87, with SHA-384, HKDF-SHA384, HMAC-SHA384
//	           high: ECDSA-P256 or ML-DSA-65; others: ECDSA-P256 or ML-DSA-44; with SHA-256, HKDF-SHA256, HMAC-SHA256
//
// The bits refer to the cipher's key length. Package algs rates the KEM in P256MLKEM768+AES-256-GCM at 192 bits and
// ECDSA-P256 at 128; the rationale notes such shortfalls.
//
// Category, subcategory, PII, notification, examples, attack vectors, cross-border transfer and batching are
// informational. Residency, deletion method, retention and search do not affect the result either, but add a rationale
// line with the action required.
//
// # Differences from upstream CryptoServe
//
//   - Upstream chose AES-256-GCM+ML-KEM-768 for quantum resistance, which relies on ML-KEM alone. The hybrid used
//     here is secure if either component is.
//   - Upstream chose ChaCha20-Poly1305 for api-secrets, which FIPS mode rejects. Here performance never selects the
//     cipher: all choices use AES, and each unapproved algorithm names its FIPS replacement.
//   - Upstream chose ChaCha20-Poly1305 or a hybrid for the usage "streaming". Here that usage selects AES-256-GCM
//     under a derived key, whose 256 bits resist quantum attacks; the rationale states the trade-off.
//   - Upstream left medium and low sensitivity at 128 bits against a quantum adversary. Package algs does not
//     consider AES-128 quantum-safe.
//   - Upstream capped rotation by framework name only. Here the pci and phi flags also count, as do variants such as
//     "pci dss 4.0".
//   - Upstream mapped the usage "disk" to AES-XTS, an unauthenticated mode for disk sectors. That usage is not
//     supported.
//   - Upstream's suite had no MAC, although its key bundle referred to a MAC key.
//   - Upstream had no context named "default". Here it exists and treats unclassified data as high sensitivity.
//   - The context health-data is named health-records, as in upstream's documentation.
package classify
