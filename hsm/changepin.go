package hsm

import (
	"errors"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/p11"
)

// ErrPINKept is wrapped by a ChangePIN error when the PIN is known to be unchanged.
var ErrPINKept = errors.New("the PIN is unchanged")

// CheckPIN makes one login attempt with the configured user PIN and then logs out. If the HSM rejects the PIN, the
// error wraps ErrPIN.
func CheckPIN(c Config) error {
	c.VerifyPIN = true
	return c.withLogin("hsm.CheckPIN", func(p11.Module, *connection) error { return nil })
}

// ChangePIN sets a new user PIN on the PKCS#11 token. It logs in with the configured PIN and then calls the ready
// callback. If the callback fails, the PIN is not changed. Other processes that use the token need
// the new PIN for their next login.
func ChangePIN(c Config, next sensitive.Bytes, ready func() error) error {
	const op = "hsm.ChangePIN"
	begun := false
	c.soPIN = next // keeps the new PIN out of logged module output
	err := c.withLogin(op, func(m p11.Module, conn *connection) error {
		if err := ready(); err != nil {
			return err
		}
		begun = true
		err := m.SetPIN(conn.sessions[0], c.PIN.Reveal(), next.Reveal())
		if err == nil {
			c.markPINAccepted(next)
			return nil
		}
		if !pinChangeRejected(err) {
			return fault.Wrap(fault.HSMUnavailable, op, "the HSM did not confirm the PIN change; either PIN may be in effect", toFault(op, err))
		}
		return rejectedChangeError(op, err)
	})
	if err != nil && !begun {
		return errors.Join(err, ErrPINKept)
	}
	return err
}

// rejectedChangeError explains why C_SetPIN left the PIN unchanged.
func rejectedChangeError(op string, err error) error {
	code, row, _ := lookUpCKR(err)
	kind, detail := fault.Conflict, "the HSM did not allow the PIN change ("+row.name+"); use the vendor utility"
	switch code {
	case pkcs11.CKR_FUNCTION_NOT_SUPPORTED:
		detail = "the PKCS#11 module cannot change PINs; change the PIN with the vendor utility, then write it to " +
			"the PIN file"
	case pkcs11.CKR_PIN_INCORRECT, pkcs11.CKR_PIN_LOCKED:
		kind, detail = fault.HSMUnavailable, "the HSM rejected the current PIN ("+row.name+"); correct the PIN file"
		err = errors.Join(ErrPIN, err)
	case pkcs11.CKR_PIN_INVALID, pkcs11.CKR_PIN_LEN_RANGE, pkcs11.CKR_PIN_TOO_WEAK, pkcs11.CKR_ARGUMENTS_BAD:
		kind, detail = fault.Malformed, "the HSM rejected the new PIN; check the vendor's length and character requirements"
	}
	return fault.Wrap(kind, op, detail, errors.Join(ErrPINKept, err))
}

// pinChangeRejected reports whether a C_SetPIN error proves that the PIN is unchanged. After any other error the new
// PIN may be in effect, because a network HSM can lose its connection before it responds.
func pinChangeRejected(err error) bool {
	code, row, _ := lookUpCKR(err)
	switch code {
	case pkcs11.CKR_CANCEL, pkcs11.CKR_FUNCTION_CANCELED: // the PIN may have changed before the cancellation
		return false
	default:
		return row.class == classPIN || row.class == classRequest
	}
}

// withLogin calls f with a logged-in user session.
func (c Config) withLogin(op string, f func(p11.Module, *connection) error) error {
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	m, _, err := c.loadModule(nil)
	if err != nil {
		return err
	}
	conn, err := connect(m, &c, 1)
	if err != nil {
		return err
	}
	return errors.Join(f(m, conn), toFault(op, finalizeQuietly(m)))
}
