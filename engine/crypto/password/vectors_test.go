package password

import (
	"errors"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/vectortest"
	"cryptoserve/tools/dev/testenv"
)

// TestVectorsHashes verifies strings that others wrote, and sees that a neighbouring password is not.
func TestVectorsHashes(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	const imported = "correct horse battery staple"
	accounts := map[string]*vectortest.Account{}
	for _, c := range []struct {
		name           algs.Name
		source         string
		password, hash string
		rehash         bool
	}{
		// Written by the public original of the system, August 2026.
		{
			algs.Argon2id, "the original's password engine", imported,
			"$argon2id$v=19$m=65536,t=3,p=4$Jk7CO1qKJKixM6pru8TPVg$+hefRl9MxOcRB/9g/yH1LjXJv5xuisBpmakyXUuMzzM", false,
		},
		{
			Argon2i, "the original's password engine", imported,
			"$argon2i$v=19$m=65536,t=3,p=4$95xwCpEwP70niTW6fyRVtw$8GQ6p8/KFaAMFK4IhCf+dQXTnoHCfVxEZlJEa/kXP6s", true,
		},
		// In the original's spelling, computed with hashlib of Python 3.11.
		{
			algs.Scrypt, "the original's spelling, Python's hashlib", imported,
			"$scrypt$n=131072,r=8,p=1$TmFDbE5hQ2xOYUNsTmFDbA==$RsYn0lH8BChJdvMsTDWp34YyIE1JOnlAVjwrHSx2fxs=", true,
		},
		{
			algs.PBKDF2SHA256, "the original's spelling, Python's hashlib", imported,
			"$pbkdf2-sha256$600000$TmFDbE5hQ2xOYUNsTmFDbA==$GlvwlBZ96WeX77s0oONYV/8JTxpKlC7lawh75DkbPWU=", true,
		},
		{
			algs.PBKDF2SHA512, "the original's spelling, Python's hashlib", imported,
			"$pbkdf2-sha512$210000$TmFDbE5hQ2xOYUNsTmFDbA==$8obKw4IycKbzkcRGtknpoNyHPNJeeO26RTmfVALnNOs=", true,
		},
		// Computed with hashlib of Python 3.11.
		{
			algs.PBKDF2SHA256, "Python's hashlib", imported,
			"$pbkdf2-sha256$i=600000$TmFDbE5hQ2xOYUNsTmFDbA$GlvwlBZ96WeX77s0oONYV/8JTxpKlC7lawh75DkbPWU", false,
		},
		{
			algs.PBKDF2SHA512, "Python's hashlib", imported,
			"$pbkdf2-sha512$i=210000$TmFDbE5hQ2xOYUNsTmFDbA$8obKw4IycKbzkcRGtknpoNyHPNJeeO26RTmfVALnNOs", false,
		},
		{algs.Scrypt, "passlib's documentation", "password", "$scrypt$ln=16,r=8,p=1$aM15713r3Xsvxbi31lqr1Q$nFNh2CVHVjNldFVKDHDlm4CbdRSCdEBsjjJxD+iCs5E", true},
		{
			algs.Scrypt, "RFC 7914 section 12", "pleaseletmein",
			"$scrypt$ln=14,r=8,p=1$U29kaXVtQ2hsb3JpZGU$cCO9yzr9c0hGHAbNgf046/2o+7qQT44+qbVD9lRdofLVQylVYT8Pz2LUlwUkKpr55h6F3A1lHkDfzwF7RVdYhw", true,
		},
		{
			algs.Argon2id, "phc-winner-argon2 src/test.c", "password",
			"$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc", true,
		},
		{
			algs.Argon2id, "phc-winner-argon2 src/test.c", "differentpassword",
			"$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$C4TWUs9rDEvq7w3+J4umqA32aWKB1+DSiRuBfYxFj94", true,
		},
		{
			Argon2i, "phc-winner-argon2 src/test.c", "password",
			"$argon2i$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$wWKIMhR9lyDFvRz9YTZweHKfbftvj+qf+YFY4NeBbtA", true,
		},
		{
			Argon2i, "phc-winner-argon2 src/test.c", "password",
			"$argon2i$v=19$m=65536,t=2,p=1$ZGlmZnNhbHQ$sDV8zPvvkfOGCw26RHsjSMvv7K2vmQq/6cxAcmxSEnE", true,
		},
		// Solar Designer's crypt_blowfish, wrapper.c.
		{Bcrypt, "crypt_blowfish", "U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW", true},
		{Bcrypt, "crypt_blowfish", "U*U*", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.VGOzA784oUp/Z0DY336zx7pLYAy0lwK", true},
		{Bcrypt, "crypt_blowfish", "U*U*U", "$2a$05$XXXXXXXXXXXXXXXXXXXXXOAcXxm9kjPGEMsLznoKqmqw7tc8WCx4a", true},
		{Bcrypt, "crypt_blowfish", "\xff\xff\xa3", "$2y$05$/OK.fbVrR/bpIqNJ5ianF.CE5elHaaO4EbggVDjb8P19RukzXSM3e", true},
		{Bcrypt, "crypt_blowfish", "\xff\xff\xa3", "$2b$05$/OK.fbVrR/bpIqNJ5ianF.CE5elHaaO4EbggVDjb8P19RukzXSM3e", true},
		{Bcrypt, "crypt_blowfish", "\xa3", "$2b$05$/OK.fbVrR/bpIqNJ5ianF.Sa7shbm4.OzKpvFnX1pQLmQW96oUlCq", true},
		{
			Bcrypt, "crypt_blowfish", "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789", // 72 bytes
			"$2a$05$abcdefghijklmnopqrstuu5s2v8.iXieOjg/.AySBTTZIIVFJeBui", true,
		},
		{Bcrypt, "passlib's documentation", "password", "$2b$12$GhvMmNVjRW29ulnudl.LbuAnUtN/LRfe1JsBm1Xu6LE3059z5Tr8m", true},
	} {
		source := "password strings: " + c.source
		account := accounts[string(c.name)+source]
		if account == nil {
			account = vectortest.New(t, string(c.name), source)
			accounts[string(c.name)+source] = account
		}
		account.Check("its password", true, verify(t, c.hash, c.password, c.name, c.rehash))
		if c.name == algs.Scrypt {
			continue // slow under the race detector; TestHashAndVerify has wrong passwords of it
		}
		wrong := []byte(c.password)
		wrong[len(wrong)-1] ^= 1
		account.Check("another password", false, verify(t, c.hash, string(wrong), c.name, c.rehash))
	}
}

// TestVectorsArgon2d accounts for the one kind of hash that the original wrote and this package does not verify.
func TestVectorsArgon2d(t *testing.T) {
	const hash = "$argon2d$v=19$m=65536,t=3,p=4$h3lAlfj8aqw60JA4q7Xccg$M9GrNU4YK8b4sty8LrMRrP916UzV/SRmOe/b7sYnCNc"
	account := vectortest.New(t, string(Argon2d), "password strings: the original's password engine")
	_, err := Verify(t.Context(), hash, []byte("correct horse battery staple"))
	account.Check("refused", false, err)
	account.LeaveOut("no library that this service uses computes Argon2d: Verify refuses it and says so")
}

func verify(t *testing.T, hash, password string, name algs.Name, rehash bool) error {
	t.Helper()
	r, err := Verify(t.Context(), hash, []byte(password))
	switch {
	case err != nil:
		t.Errorf("%s: %v", hash, err)
		return err
	case r.Algorithm != name || r.NeedsRehash != rehash:
		t.Errorf("%s: got %+v, want algorithm %v and NeedsRehash = %v", hash, r, name, rehash)
		return errors.New("another algorithm, or another advice")
	case !r.Valid:
		return errors.New("the password is not valid")
	default:
		return nil
	}
}
