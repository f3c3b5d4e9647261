// Package custodian splits the appliance's recovery key among custodians and reconstructs it from their shares.
//
// The recovery key is an RSA-4096 key pair. The HSM wraps the cluster's keys under its public key. Its private key is
// encrypted (package seal) under a key derived from a random secret. That secret is split with Feldman's verifiable
// secret sharing over ristretto255 (github.com/cloudflare/circl/secretsharing). A entity.Custodians holds the
// encrypted private key, the public key and the commitments that verify shares. It contains no secrets and is included
// in every backup.
//
// A printed share has 20 groups of 7 digits on 5 lines. The first 5 digits of each group encode 16 bits of
//
//	ceremony(4) || share number(1) || threshold(1) || value(32) || check(2)
//
// where check is a prefix of the SHA-256 hash of the preceding bytes. The last 2 digits are ISO/IEC 7064 MOD 97-10
// check digits over the group's position (1 to 20) and its 5 digits. They detect and locate any single wrong digit and
// any swap of two digits or groups.
package custodian
