// Package joincode encodes and parses invitation codes. An invitation code is one line of text that an operator copies
// to a new node so that the node can request to join a cluster.
//
//	"csj1_" || base64url without padding (RFC 4648 section 5) of
//	    secret (32) || fingerprint (32) || lp(cluster id) || n (1) || n times lp(address) || checksum (4)
//
// lp is defined in package lp. The secret is random, and the cluster stores only its SHA-256 hash. The fingerprint is
// the SHA-256 hash of the cluster CA's DER certificate, which the new node uses to authenticate the cluster. The
// addresses are the cluster ports of up to three members. The checksum is the first four bytes of
// SHA-256("cryptoserve/join-code/1" || preceding bytes). It detects typos and truncation but provides no authentication.
package joincode
