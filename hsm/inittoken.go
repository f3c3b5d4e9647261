package hsm

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/p11"
)

// InitTokenWith initializes a PKCS#11 token in the first free slot. It uses only c.Module, c.Env, c.TokenLabel and
// c.PIN, and never modifies an initialized token. It returns fault.Conflict if the label is in use or no slot is free.
func InitTokenWith(c Config, soPIN sensitive.Bytes) error {
	const op = "hsm.InitToken"
	label, pin := c.TokenLabel, c.PIN
	if err := checkLabel(label); err != nil {
		return fault.Wrap(fault.Malformed, op, err.Error(), nil)
	}
	c = Config{Module: c.Module, Env: c.Env, Log: slog.Default(), PIN: pin, soPIN: soPIN}
	m, _, err := c.loadModule(nil)
	if err != nil {
		return err
	}
	if err := initialize(m, op); err != nil {
		return err
	}
	return errors.Join(initToken(m, op, label, soPIN, pin), toFault(op, finalizeQuietly(m)))
}

func initToken(m p11.Module, op, label string, soPIN, pin sensitive.Bytes) error {
	selector := Config{TokenLabel: label}
	_, _, err := selector.findToken(m, op)
	if err == nil {
		return fault.New(fault.Conflict, op, fmt.Sprintf("a PKCS#11 token labeled %q already exists and was not modified", label))
	}
	if !errors.Is(err, ErrNoToken) {
		return err
	}
	slot, info, err := emptySlot(m, op)
	if err != nil {
		return err
	}
	for name, p := range map[string]sensitive.Bytes{"security officer PIN": soPIN, "user PIN": pin} {
		if n := uint(p.Len()); n < info.MinPinLen || n > info.MaxPinLen { // #nosec G115 -- a length
			return fault.New(fault.Malformed, op,
				fmt.Sprintf("the %s must be %d to %d bytes for this HSM", name, info.MinPinLen, info.MaxPinLen))
		}
	}
	if err := m.InitToken(slot, soPIN.Reveal(), label); err != nil {
		return toFault(op, err)
	}
	// Initialization may move the token to another slot.
	if slot, _, err = selector.findToken(m, op); err != nil {
		return err
	}
	s, err := m.OpenSession(slot, sessionFlags)
	if err != nil {
		return toFault(op, err)
	}
	if err := m.Login(s, pkcs11.CKU_SO, soPIN.Reveal()); err != nil {
		return toFault(op, errors.Join(err, m.CloseSession(s)))
	}
	return toFault(op, errors.Join(m.InitPIN(s, pin.Reveal()), m.Logout(s), m.CloseSession(s)))
}

func emptySlot(m p11.Module, op string) (uint, pkcs11.TokenInfo, error) {
	slots, err := m.GetSlotList(true)
	if err != nil {
		return 0, pkcs11.TokenInfo{}, toFault(op, err)
	}
	for _, s := range slots {
		info, err := m.GetTokenInfo(s)
		if err != nil {
			return 0, info, toFault(op, err)
		}
		if info.Flags&pkcs11.CKF_TOKEN_INITIALIZED == 0 {
			return s, info, nil
		}
	}
	return 0, pkcs11.TokenInfo{}, fault.New(fault.Conflict, op,
		"no free PKCS#11 slot; create the token with the vendor utility, or use the utility to erase an existing token")
}
