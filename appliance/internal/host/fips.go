package host

import (
	"crypto/fips140"
	"errors"

	"cryptoserve/engine/crypto/algs"
)

// CheckFIPS verifies that the binary meets the requirements of the FIPS mode "enabled": it must be built with a fixed
// version of the Go Cryptographic Module (GOFIPS140), and that module must be running in FIPS mode. Other modes need no
// check. The module runs its own integrity check and self-tests at startup and exits the process if they fail.
func CheckFIPS(mode algs.Mode) error {
	if mode != algs.Enabled {
		return nil
	}
	switch {
	case !fips140.Enabled():
		return errors.New("fips.mode is enabled, but the Go Cryptographic Module is not in FIPS mode; remove " +
			"fips140=off from GODEBUG")
	case !algs.FrozenModule(fips140.Version()):
		return errors.New("fips.mode is enabled, but this binary was built without a frozen Go Cryptographic " +
			"Module; install the release build, or build with `make build`, which sets GOFIPS140=v1.0.0")
	}
	return nil
}
