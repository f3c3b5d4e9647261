package hsm

import (
	"errors"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm/internal/p11"
)

// ErrPINKept is in the chain of an error of ChangePIN after which the token certainly has the PIN that it had.
var ErrPINKept = errors.New("the token has its former PIN")

// CheckPIN logs the user in to the token with the PIN of the configuration, once, and out again. ErrPIN is in the chain of a refusal.
func CheckPIN(c Config) error {
	return c.withLogin("hsm.CheckPIN", func(p11.Module, *connection) error { return nil })
}

// ChangePIN gives the user of a token another PIN. Between the login with the PIN of the configuration and the change it calls ready, whose
// error ends it. The token must be open in no other process.
func ChangePIN(c Config, next secret.Bytes, ready func() error) error {
	const op = "hsm.ChangePIN"
	begun := false
	c.soPIN = next // so that no line of the log has it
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
			return fault.Wrap(fault.HSMUnavailable, op, "the token did not say whether it has taken the new PIN", toFault(op, err))
		}
		return fault.Wrap(fault.Malformed, op, "the token does not take the new PIN: see its manual for length and characters", errors.Join(ErrPINKept, err))
	})
	if err != nil && !begun {
		return errors.Join(err, ErrPINKept)
	}
	return err
}

// pinChangeRejected reports whether an error of C_SetPIN says that the token has looked at the call and changed nothing. After any other one it may
// have the new PIN: a device on the network can lose its connection before it answers.
func pinChangeRejected(err error) bool {
	code, row, _ := lookUpCKR(err)
	switch code {
	case pkcs11.CKR_CANCEL, pkcs11.CKR_FUNCTION_CANCELED: // at some point of its work
		return false
	default:
		return row.class == classPIN || row.class == classRequest
	}
}

// withLogin calls f with a session of the user.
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
