// Package keywrap implements CKM_RSA_AES_KEY_WRAP (PKCS#11 v3.0 mechanisms, section 2.1.23) in software. The mechanism
// transports a key to a service that has published an RSA import key. A wrapped key is
//
//	RSA-OAEP(transport key) (as long as the modulus) || AES-KWP(transport key, key) (8 to 15 bytes longer than the key)
//
//	transport key  32 random bytes, for AES-256
//	RSA-OAEP       RFC 8017 section 7.1, no label, one hash for it and for MGF1
//	AES-KWP        RFC 5649, KWP of SP 800-38F section 6.3, by tink-go
//
// The key is opaque to this package: PKCS#8 (RFC 5958) for a private key and raw bytes for a secret key. It must be 16
// to 8192 bytes, because tink-go does not wrap shorter keys.
//
// The OAEP hash is SHA-256, or SHA-1 for HSMs that support nothing stronger; OAEP does not rely on collision
// resistance. Both work with GODEBUG=fips140=on, but fips140=only rejects SHA-1.
package keywrap
