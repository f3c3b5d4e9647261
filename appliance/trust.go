package appliance

import (
	"crypto/sha256"
	"errors"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm"
)

// TrustKey has the security officer of the token mark a join key as trusted (hsm.Trust). A PIN that the token refused is never tried
// again by this process; ErrPIN is in that error's chain. The token must be open in this process.
func TrustKey(c HSMConfig, label string, fingerprint [sha256.Size]byte) error {
	const op = "appliance.TrustKey"
	pin, err := c.readSOPIN()
	if err != nil {
		return err
	}
	defer pin.Destroy()
	c.SoftHSMDir = "" // the open token has pointed the library to it
	token, _, err := c.token()
	if err != nil {
		return fault.Wrap(fault.HSMUnavailable, op, "the token's configuration cannot be used", err)
	}
	token.PIN = pin
	err = hsm.Trust(token, label, fingerprint)
	if errors.Is(err, ErrPIN) {
		return fault.Wrap(fault.HSMUnavailable, op, "the token refused the PIN of the security officer, or would not have it tried; it is "+
			"not tried again before hsm.so_pin_file changes", err)
	}
	return err
}

// readSOPIN reads the PIN of the security officer.
func (c *HSMConfig) readSOPIN() (secret.Bytes, error) {
	const op = "appliance.TrustKey"
	file := c.soPINFile()
	if file == "" {
		return secret.Bytes{}, fault.New(fault.Unavailable, op, "hsm.so_pin_file is not configured, and only the security officer of the token lets another "+
			"node's token, or custodians, have the keys: write the officer's PIN into a file with mode 0600 and name it there. A node can also join with "+
			"the keys shared or preloaded")
	}
	pin, err := readSecret(file, "security officer's PIN")
	if err != nil {
		return secret.Bytes{}, fault.Wrap(fault.Unavailable, op, "hsm.so_pin_file cannot be used", err)
	}
	return pin, nil
}
