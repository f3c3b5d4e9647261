package hsm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// ErrPINUnverified means that Config.VerifyPIN is set and the module did not check the PIN, because it reports an
// existing login even after a logout.
var ErrPINUnverified = errors.New("the PIN was not verified")

// errAlreadyLoggedIn is returned by modules that share one login among processes.
const errAlreadyLoggedIn = pkcs11.Error(pkcs11.CKR_USER_ALREADY_LOGGED_IN)

func (c *Config) userType() uint { return cmp.Or(c.UserType, pkcs11.CKU_USER) }

// checkLogin fails if the flags of the PKCS#11 token rule out the configured login.
func (c *Config) checkLogin(op string, flags uint) error {
	switch {
	case c.publicSession:
		return nil
	case c.NoLogin && flags&pkcs11.CKF_LOGIN_REQUIRED != 0:
		return fault.New(fault.Malformed, op, "the PKCS#11 token requires a login, but login is disabled; "+
			"remove the login setting and configure the PIN")
	case c.optionalLogin && !c.NoLogin:
		return c.checkOptionalLogin(flags)
	case c.NoLogin, c.userType() != pkcs11.CKU_USER: // the PIN flags describe only CKU_USER
		return nil
	default:
		return checkLoginFlags(op, flags)
	}
}

// checkOptionalLogin fails unless a login is free of risk.
func (c *Config) checkOptionalLogin(flags uint) error {
	const fewAttemptsLeft = pkcs11.CKF_USER_PIN_COUNT_LOW | pkcs11.CKF_USER_PIN_FINAL_TRY | pkcs11.CKF_USER_PIN_LOCKED

	switch {
	case flags&fewAttemptsLeft != 0:
		return untestedError("no login was attempted, because the HSM reports a failed PIN attempt")
	case flags&pkcs11.CKF_PROTECTED_AUTHENTICATION_PATH != 0:
		return untestedError("no login was attempted, because the HSM uses a protected authentication path")
	case c.userType() != pkcs11.CKU_USER:
		return untestedError("no login was attempted, because the HSM does not report failed PIN attempts for this user type")
	case !c.pinState().lastAccepted:
		return untestedError("no login was attempted, because the HSM did not verify the PIN at the last login")
	default:
		return nil
	}
}

func checkLoginFlags(op string, flags uint) error {
	switch {
	case flags&pkcs11.CKF_USER_PIN_LOCKED != 0:
		return fault.Wrap(fault.HSMUnavailable, op,
			"the HSM user PIN is locked; the security officer must reset it with the vendor utility", ErrPIN)
	case flags&pkcs11.CKF_USER_PIN_FINAL_TRY != 0:
		return fault.Wrap(fault.HSMUnavailable, op, "login skipped because one more wrong PIN would lock the HSM; "+
			"verify the PIN by logging in with the vendor utility, then restart", ErrPIN)
	case flags&pkcs11.CKF_USER_PIN_INITIALIZED == 0:
		return fault.Wrap(fault.HSMUnavailable, op,
			"the HSM user PIN is not initialized; the security officer must set it", ErrPIN)
	default:
		return nil
	}
}

// login logs in, unless Config.NoLogin is set, and then runs Config.AfterLogin.
func login(m p11.Module, c *Config, op string, s pkcs11.SessionHandle, info pkcs11.TokenInfo) error {
	if !c.NoLogin {
		if err := loginUser(m, c, op, s, info); err != nil {
			return err
		}
	}
	if c.AfterLogin != nil {
		if err := c.AfterLogin(); err != nil {
			return fault.Wrap(fault.HSMUnavailable, op, "failed to sync the HSM's files after login", err)
		}
	}
	return nil
}

func loginUser(m p11.Module, c *Config, op string, s pkcs11.SessionHandle, info pkcs11.TokenInfo) error {
	countLow := info.Flags & pkcs11.CKF_USER_PIN_COUNT_LOW
	if countLow != 0 {
		c.Log.Warn("HSM reports a wrong PIN attempt since the last successful login", "token", info.Label)
	}
	attempt := func() error { return m.Login(s, c.userType(), c.PIN.Reveal()) }
	err := c.tryPIN(op, countLow, attempt)
	if errors.Is(err, errAlreadyLoggedIn) && c.VerifyPIN && m.Logout(s) == nil {
		err = c.tryPIN(op, countLow, attempt)
	}
	switch code, row, _ := lookUpCKR(err); {
	case err == nil, code == errAlreadyLoggedIn && !c.VerifyPIN:
		return nil
	case code == errAlreadyLoggedIn:
		return fault.Wrap(fault.HSMUnavailable, op, "the PIN cannot be verified because another application is still logged in "+
			"to the PKCS#11 token; stop that application and retry", ErrPINUnverified)
	case code == pkcs11.CKR_USER_TYPE_INVALID:
		return fault.Wrap(fault.Malformed, op,
			fmt.Sprintf("the HSM does not support user type 0x%X; correct the user_type setting", c.userType()), err)
	case row.class == classPIN:
		return fault.Wrap(fault.HSMUnavailable, op, "the HSM rejected the PIN ("+row.name+
			"); login is not retried until the PIN is corrected", errors.Join(ErrPIN, err))
	default:
		return toFault(op, err)
	}
}

// reloadPIN replaces the PIN with the result of Config.ReadPIN and reports whether it changed. The caller must hold
// every session, and the module must be finalized.
func (t *Token) reloadPIN() (changed bool, err error) {
	if t.cfg.ReadPIN == nil || t.health.Load().closed {
		return false, nil
	}
	pin, err := t.cfg.ReadPIN()
	defer pin.Destroy()
	if err != nil || bytes.Equal(pin.Reveal(), t.cfg.PIN.Reveal()) {
		return false, err
	}
	t.cfg.PIN.Destroy()
	t.cfg.PIN = lockedCopy(pin)
	if t.process != nil {
		t.process.SetRedact(t.cfg.PIN)
	}
	t.cfg.Log.Info("loaded the changed HSM PIN", "token", t.cfg.TokenLabel)
	return true, nil
}

// resumeIfPINChanged allows recovery to continue after a rejected PIN, provided that the PIN has changed since then.
func (t *Token) resumeIfPINChanged(ctx context.Context) {
	// The PIN file may be unreadable while the operator replaces it. The next call retries.
	_ = t.exclusively(ctx, "hsm.recover", func([]*session) error {
		changed, err := t.reloadPIN()
		if changed {
			t.updateHealth(func(h health) *health {
				h.pinRejected = false
				return &h
			})
		}
		return err
	})
}
