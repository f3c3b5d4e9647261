package hsm

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
)

// triedPINs records the outcome of this process's login attempts.
var triedPINs = struct {
	sync.Mutex
	pins map[[32]byte]pinState // keyed by pinDigest
	salt [32]byte
}{pins: map[[32]byte]pinState{}, salt: newSalt()}

func newSalt() (salt [32]byte) {
	_, _ = rand.Read(salt[:]) // never fails
	return salt
}

// pinDigest identifies a PIN and its PKCS#11 token and user without storing the PIN. It is a SHA-256 hash with a
// per-process salt.
func (c *Config) pinDigest() [32]byte {
	h := sha256.New()
	h.Write(triedPINs.salt[:])
	token := Config{TokenSerial: c.TokenSerial, Slot: c.Slot}
	if c.TokenSerial == "" && c.Slot == nil { // otherwise the label may be unknown until the first connection
		token.TokenLabel = c.TokenLabel
	}
	user := fmt.Sprint(c.userType(), c.officer)
	for _, part := range append([]string{c.Module, token.selector(), user}, c.Env...) { // Env can select another token store
		h.Write([]byte(part))
		h.Write([]byte{0})
	}
	h.Write(c.PIN.Reveal())
	return [32]byte(h.Sum(nil))
}

// pinState is the login history of one PIN. A rejection is remembered for the life of the process, so that a retry loop
// cannot lock the PIN.
type pinState struct {
	rejected      bool
	accepted      bool // at least one login succeeded
	lastAccepted  bool // the last login succeeded
	indeterminate bool // the helper process exited during the last login
	// trial is held during a login while accepted is false. Key stores that share a token connect concurrently, and
	// must not each try a wrong PIN.
	trial *sync.Mutex
}

func (c *Config) pinState() pinState {
	triedPINs.Lock()
	defer triedPINs.Unlock()
	return triedPINs.pins[c.pinDigest()]
}

// updatePINState applies f to the state of the configured PIN and returns the result.
func (c *Config) updatePINState(f func(*pinState)) pinState {
	digest := c.pinDigest()
	triedPINs.Lock()
	defer triedPINs.Unlock()
	s := triedPINs.pins[digest]
	f(&s)
	triedPINs.pins[digest] = s
	return s
}

// markPINAccepted records that pin is now valid, clearing any rejection from before the PIN change.
func (c Config) markPINAccepted(pin sensitive.Bytes) {
	c.PIN = pin
	c.updatePINState(func(s *pinState) { *s = pinState{accepted: true} })
}

// checkPINAttempt returns an error if the HSM has rejected this PIN before, or might have. The caller must then not
// attempt a login.
//
// If the helper process exited during the last login, the outcome of that login is unknown. The PIN may then be retried
// only if the HSM accepted it earlier and the token's CKF_USER_PIN_COUNT_LOW flag (countLow) is clear.
func (c *Config) checkPINAttempt(op string, countLow uint) error {
	s := c.pinState()
	switch {
	case s.rejected:
		return fault.Wrap(fault.HSMUnavailable, op,
			"login was not attempted because the HSM already rejected this PIN; correct the PIN", ErrPIN)
	case s.indeterminate && (!s.accepted || countLow != 0):
		return indeterminateLoginError(op, nil)
	default:
		return nil
	}
}

func indeterminateLoginError(op string, cause error) error {
	return fault.Wrap(fault.HSMUnavailable, op, "the PKCS#11 module exited during login and the PIN may be wrong, "+
		"so login is not retried; verify the PIN by logging in with the vendor utility, then restart", errors.Join(ErrPIN, cause))
}

// tryPIN calls login if checkPINAttempt allows it, and records the outcome.
//
// If the helper process exits during the login, a PIN that the HSM has never accepted may be wrong. tryPIN then returns
// ErrPIN, so that a supervisor does not restart the daemon and try the same PIN again.
func (c *Config) tryPIN(op string, countLow uint, login func() error) error {
	before := c.updatePINState(func(s *pinState) { s.trial = cmp.Or(s.trial, new(sync.Mutex)) })
	if !before.accepted {
		before.trial.Lock()
		defer before.trial.Unlock()
	}
	if err := c.checkPINAttempt(op, countLow); err != nil {
		return err
	}
	err := login()
	after := c.updatePINState(func(s *pinState) {
		s.indeterminate = helperLost(err)
		s.lastAccepted = err == nil
		s.accepted = s.accepted || err == nil
		s.rejected = s.rejected || classOf(err) == classPIN
	})
	if helperLost(err) && !after.accepted {
		return indeterminateLoginError(op, err)
	}
	return err
}

// lockedCopy copies a PIN to a dedicated page and locks the page in memory if permitted. The page is never unmapped,
// which is acceptable because a process opens few HSMs.
func lockedCopy(pin sensitive.Bytes) sensitive.Bytes {
	page, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil || pin.Len() > len(page) {
		return sensitive.Copy(pin.Reveal())
	}
	_ = unix.Mlock(page) // best effort: RLIMIT_MEMLOCK may be exhausted
	return sensitive.New(page[:copy(page, pin.Reveal())])
}
