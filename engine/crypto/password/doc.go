// Package password hashes and verifies passwords.
//
// Hash returns PHC strings (https://github.com/P-H-C/phc-string-format) with a 16-byte random salt and a 32-byte hash,
// in unpadded standard base64. Numbers have no leading zeros, and fields appear in this order:
//
//	$argon2id$v=19$m=65536,t=3,p=4$<salt>$<hash>     RFC 9106
//	$scrypt$ln=17,r=8,p=1$<salt>$<hash>              RFC 7914, N = 2^ln
//	$pbkdf2-sha256$i=600000$<salt>$<hash>            RFC 8018 with HMAC-SHA256
//	$pbkdf2-sha512$i=210000$<salt>$<hash>            RFC 8018 with HMAC-SHA512
//
// Verify accepts these formats with other costs, and also the formats of imported deployments:
//
//	$argon2i$v=19$m=65536,t=3,p=4$<salt>$<hash>
//	$scrypt$n=131072,r=8,p=1$<salt>$<hash>           base64 with padding
//	$pbkdf2-sha256$600000$<salt>$<hash>              base64 with padding; also sha512
//	$2b$12$<22 characters of salt><31 of hash>       bcrypt; also $2a$ and $2y$
//
// Argon2d is recognized but rejected. No library in use implements it, and it is weaker against an attacker who can
// observe the host's memory accesses.
//
// A hash is checked against limits before any computation: at most 512 characters, a salt of 8 to 64 bytes, a digest of
// 16 to 64 bytes, costs within the limits of package kdf, and a bcrypt cost of 4 to 15 (2 seconds). A crafted hash
// therefore cannot demand more memory or time than a key derivation. Computations are queued as described in package
// kdf.
//
// bcrypt ignores everything after 72 bytes and treats "a" and "a\x00a" as equal. To prevent such collisions, bcrypt
// verification rejects passwords that are longer or contain a zero byte.
//
// The caller must enforce FIPS mode; Identify returns a hash's algorithm without computing it. Argon2i, Argon2d and
// bcrypt are not in the algs table and so are never approved.
package password
