package hsm

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/subprocess"
)

// findToken returns the PKCS#11 token that c selects. It fails unless exactly one token matches. It skips slots that
// fail, because they may belong to other applications.
func (c *Config) findToken(m p11.Module, op string) (slot uint, info pkcs11.TokenInfo, err error) {
	slots, err := m.GetSlotList(true)
	if err != nil {
		return 0, info, toFault(op, err)
	}
	var matches, others []string
	var skipped error
	for _, s := range slots {
		token, err := m.GetTokenInfo(s)
		var lost *subprocess.LostError
		switch {
		case errors.As(err, &lost):
			return 0, info, toFault(op, err)
		case err != nil:
			if c.Slot == nil || *c.Slot == s {
				skipped = cmp.Or(skipped, err)
			}
		case token.Flags&pkcs11.CKF_TOKEN_INITIALIZED == 0:
		case c.selects(s, token):
			slot, info = s, token
			matches = append(matches, describeToken(s, token))
		default:
			others = append(others, describeToken(s, token))
		}
	}
	switch {
	case len(matches) == 1:
		return slot, info, nil
	case len(matches) > 1:
		return 0, info, fault.New(fault.Conflict, op, fmt.Sprintf("%d PKCS#11 tokens have %s: %s; select one by its "+
			"serial number or slot, with hsm.token_serial, hsm.slot or, for a key store, a URI in its token setting",
			len(matches), c.selector(), strings.Join(matches, ", ")))
	case skipped != nil: // the token may be in the slot that failed, so this is not ErrNoToken
		return 0, info, toFault(op, skipped)
	}
	detail := "no PKCS#11 token has " + c.selector() + "; check the configuration, or initialize the token"
	if len(others) > 0 {
		detail += "; available tokens: " + strings.Join(others, ", ")
	}
	return 0, info, fault.Wrap(fault.HSMUnavailable, op, detail, ErrNoToken)
}

// selects reports whether a PKCS#11 token matches every selector that is set in c.
func (c *Config) selects(slot uint, token pkcs11.TokenInfo) bool {
	return (c.TokenLabel == "" || c.TokenLabel == token.Label) &&
		(c.TokenSerial == "" || c.TokenSerial == strings.TrimSpace(token.SerialNumber)) &&
		(c.TokenManufacturer == "" || c.TokenManufacturer == strings.TrimSpace(token.ManufacturerID)) &&
		(c.TokenModel == "" || c.TokenModel == strings.TrimSpace(token.Model)) &&
		(c.Slot == nil || *c.Slot == slot)
}

// selector describes the selectors that are set in c, for error messages.
func (c *Config) selector() string {
	var parts []string
	if c.TokenLabel != "" {
		parts = append(parts, fmt.Sprintf("the label %q", c.TokenLabel))
	}
	if c.TokenSerial != "" {
		parts = append(parts, fmt.Sprintf("the serial number %q", c.TokenSerial))
	}
	if c.TokenManufacturer != "" {
		parts = append(parts, fmt.Sprintf("the manufacturer %q", c.TokenManufacturer))
	}
	if c.TokenModel != "" {
		parts = append(parts, fmt.Sprintf("the model %q", c.TokenModel))
	}
	if c.Slot != nil {
		parts = append(parts, fmt.Sprintf("slot %d", *c.Slot))
	}
	return strings.Join(parts, " and ")
}

func describeToken(slot uint, token pkcs11.TokenInfo) string {
	return fmt.Sprintf("%q (serial number %s, slot %d)", token.Label, strings.TrimSpace(token.SerialNumber), slot)
}
