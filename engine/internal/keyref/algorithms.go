package keyref

import (
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
)

// IsFramed reports whether the version's ciphertexts are in a native format, which has a header.
func IsFramed(v *keys.Version) bool { return !v.TransitFormat && v.KeyName == "" }

// OAEPOf maps the algorithms of transit RSA keys to RSA-OAEP with the same modulus size.
var OAEPOf = map[algs.Name]algs.Name{
	algs.RSA2048: algs.RSAOAEP2048, algs.RSA3072: algs.RSAOAEP3072, algs.RSA4096: algs.RSAOAEP4096,
}

// These HMACs are weaker than their keys: SP 800-57 part 1, table 3.
const (
	hmacSHA1        algs.Name = "HMAC-SHA1"
	hmacSHA224      algs.Name = "HMAC-SHA224"
	hmacSHA3With224 algs.Name = "HMAC-SHA3-224"
)

// HMACNames maps each hash function that a request may select to the name of HMAC with that function.
var HMACNames = map[algs.Name]algs.Name{
	algs.SHA1: hmacSHA1, algs.SHA224: hmacSHA224, algs.SHA3_224: hmacSHA3With224,
	algs.SHA256: algs.HMACSHA256, algs.SHA384: algs.HMACSHA384, algs.SHA512: algs.HMACSHA512,
	algs.SHA3_256: algs.HMACSHA3_256, algs.SHA3_384: algs.HMACSHA3_384, algs.SHA3_512: algs.HMACSHA3_512,
}

// TransitHMACRow describes one of HMACNames with a transit key. The key has 256 bits or more whatever the hash.
func TransitHMACRow(name algs.Name) algs.Row {
	row, _ := algs.Lookup(algs.HMACSHA256)
	switch row.Name = name; name {
	case hmacSHA1: // the Go Cryptographic Module has no SHA-1
		row.SecurityBits, row.QuantumSafe, row.Approval, row.Runs = 128, false, algs.NotApproved, algs.RunsLibrary
	case hmacSHA224, hmacSHA3With224:
		row.SecurityBits = 192
	default:
	}
	return row
}
