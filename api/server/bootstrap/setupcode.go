package bootstrap

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"strings"
	"sync/atomic"

	"cryptoserve/engine/fault"
)

// codeAlphabet has 32 letters and digits that are hard to confuse.
const codeAlphabet = "abcdefghijkmnpqrstuvwxyz23456789"

// Readable returns a random 100-bit secret that is easy to read and type: four groups of five letters and digits.
func Readable() string {
	var random [20]byte
	rand.Read(random[:])
	var b strings.Builder
	for i, r := range random {
		if i > 0 && i%5 == 0 {
			b.WriteByte('-')
		}
		b.WriteByte(codeAlphabet[r%32])
	}
	return b.String()
}

// SetupCode is the secret that authenticates a host's administrator to an unprovisioned or sealed node. The zero value
// accepts no code. It is safe for concurrent use.
//
// Failed attempts are not limited: a 100-bit code cannot be guessed, and a lockout would let an attacker keep the node
// from starting.
type SetupCode struct {
	hash atomic.Pointer[[sha256.Size]byte]
}

// Renew replaces the code with a new one and returns it.
func (c *SetupCode) Renew() string {
	code := Readable()
	hash := codeHash(code)
	c.hash.Store(&hash)
	return code
}

// check returns an error unless the Authorization header value contains the setup code.
func (c *SetupCode) check(authorization string) error {
	presented, _ := strings.CutPrefix(strings.ToLower(authorization), "bearer ")
	hash, want := codeHash(presented), c.hash.Load()
	if want == nil || subtle.ConstantTimeCompare(hash[:], want[:]) != 1 {
		return errSetupCode
	}
	return nil
}

// codeHash hashes a code, ignoring case, spaces and hyphens.
func codeHash(code string) [sha256.Size]byte {
	return sha256.Sum256([]byte(strings.NewReplacer("-", "", " ", "").Replace(strings.ToLower(code))))
}

var errSetupCode = fault.New(fault.Unauthenticated, "api.setup", "")
