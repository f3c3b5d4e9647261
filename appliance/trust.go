package appliance

import (
	"crypto/sha256"
	"errors"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// TrustKey has the security officer of the token mark a join key as trusted (hsm.Trust). A PIN that the token refused is never tried
// again by this process; ErrPIN is in that error's chain. The token must be open in this process.
func TrustKey(c HSMConfig, label string, fingerprint [sha256.Size]byte) error {
	const op = "appliance.TrustKey"
	pin, err := c.ReadSOPIN()
	if err != nil {
		return err
	}
	defer pin.Destroy()
	store := c.SoftHSMDir
	c.SoftHSMDir = "" // opening the store repairs its files, which is not safe while the token is in use
	token, _, err := c.ClientConfig()
	if err == nil && store != "" {
		token.Env, err = softhsm.Env(store)
	}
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
