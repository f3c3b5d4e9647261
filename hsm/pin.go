package hsm

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm/internal/subprocess"
)

// triedPINs is what this process knows of the PINs that it tried.
var triedPINs = struct {
	sync.Mutex
	pins map[[32]byte]pinState // by pinDigest
	salt [32]byte
}{pins: map[[32]byte]pinState{}, salt: newSalt()}

func newSalt() (salt [32]byte) {
	_, _ = rand.Read(salt[:]) // never fails
	return salt
}

// pinDigest names a PIN of a token without keeping it: SHA-256 with a salt that no other process has.
func (c *Config) pinDigest() [32]byte {
	h := sha256.New()
	h.Write(triedPINs.salt[:])
	for _, part := range append([]string{c.Module, c.TokenLabel}, c.Env...) { // Env can select another token store
		h.Write([]byte(part))
		h.Write([]byte{0})
	}
	h.Write(c.PIN.Reveal())
	return [32]byte(h.Sum(nil))
}

// pinState is what this process knows of a PIN of a token. Nothing but the end of the process takes a refusal back: each try brings
// the token nearer to locking itself, and a restarted loop must not get there.
type pinState struct {
	rejected      bool
	accepted      bool // at least once
	indeterminate bool // the module ended during the last login
}

func (c *Config) pinState() pinState {
	triedPINs.Lock()
	defer triedPINs.Unlock()
	return triedPINs.pins[c.pinDigest()]
}

// markPINAccepted notes that a PIN is right, although the token may have refused it before it was made so.
func (c Config) markPINAccepted(pin secret.Bytes) {
	c.PIN = pin
	digest := c.pinDigest()
	triedPINs.Lock()
	defer triedPINs.Unlock()
	triedPINs.pins[digest] = pinState{accepted: true}
}

// checkPINAttempt refuses a PIN that the token has refused, or may have: when the module ended during a login nobody knows. The PIN may
// be tried again if it was right before and the token has counted no wrong one (countLow, a flag of its information) since.
func (c *Config) checkPINAttempt(op string, countLow uint) error {
	s := c.pinState()
	switch {
	case s.rejected:
		return fault.Wrap(fault.HSMUnavailable, op,
			"the token has refused this PIN before, so it was not tried again; correct the PIN and restart", ErrPIN)
	case s.indeterminate && (!s.accepted || countLow != 0):
		return indeterminateLoginError(op, nil)
	default:
		return nil
	}
}

func indeterminateLoginError(op string, cause error) error {
	return fault.Wrap(fault.HSMUnavailable, op, "the PKCS#11 module ended while the PIN was tried, which may have been wrong, so it is not "+
		"tried again; log in once with the vendor's tool to prove the PIN, then restart", errors.Join(ErrPIN, cause))
}

// tryPIN calls login unless the PIN may not be tried, and remembers the outcome. ErrPIN also comes when the module ends while a PIN is
// tried that was never right, so that nothing restarts this process to try it again.
func (c *Config) tryPIN(op string, countLow uint, login func() error) error {
	if err := c.checkPINAttempt(op, countLow); err != nil {
		return err
	}
	digest := c.pinDigest()
	note := func(f func(*pinState)) {
		triedPINs.Lock()
		defer triedPINs.Unlock()
		s := triedPINs.pins[digest]
		f(&s)
		triedPINs.pins[digest] = s
	}
	note(func(s *pinState) { s.indeterminate = true })
	err := login()
	var lost *subprocess.LostError
	if !errors.As(err, &lost) {
		note(func(s *pinState) {
			s.indeterminate = false
			s.accepted = s.accepted || err == nil
			s.rejected = classOf(err) == classPIN
		})
	} else if !c.pinState().accepted {
		return indeterminateLoginError(op, err)
	}
	return err
}

// lockedCopy returns a copy of a PIN in a page of its own, which is kept out of swap space where the system allows it. The
// page stays mapped: a process opens few tokens.
func lockedCopy(pin secret.Bytes) secret.Bytes {
	page, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil || pin.Len() > len(page) {
		return secret.Copy(pin.Reveal())
	}
	_ = unix.Mlock(page) // the limit may be used up
	return secret.New(page[:copy(page, pin.Reveal())])
}
