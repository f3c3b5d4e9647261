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

// Readable returns a random secret of 100 bits for people to read and type: four groups of five letters and digits.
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

// SetupCode is a secret that the machine of a node shows to those who administer it. Its zero value holds for nobody.
// Goroutines may share it. Nobody guesses 100 bits, so wrong tries are not counted: whoever could use them up would
// keep a node closed.
type SetupCode struct {
	hash atomic.Pointer[[sha256.Size]byte]
}

// Renew replaces the code.
func (c *SetupCode) Renew() string {
	code := Readable()
	hash := codeHash(code)
	c.hash.Store(&hash)
	return code
}

// check refuses what is not the code.
func (c *SetupCode) check(authorization string) error {
	presented, _ := strings.CutPrefix(authorization, "Bearer ")
	hash, want := codeHash(presented), c.hash.Load()
	if want == nil || subtle.ConstantTimeCompare(hash[:], want[:]) != 1 {
		return errSetupCode
	}
	return nil
}

// codeHash returns the hash of a code however it was typed.
func codeHash(code string) [sha256.Size]byte {
	return sha256.Sum256([]byte(strings.NewReplacer("-", "", " ", "").Replace(strings.ToLower(code))))
}

var errSetupCode = fault.New(fault.Unauthenticated, "api.setup", "")
