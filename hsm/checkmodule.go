package hsm

import (
	"log/slog"

	"cryptoserve/hsm/internal/subprocess"
)

// CheckModule loads a PKCS#11 module in a helper process, and returns the cause if that fails. It does not initialize
// the module, so it neither reaches the HSM nor disturbs a running node. It uses only c.Module, c.Env and c.Limit.
func CheckModule(c Config) error {
	helper := subprocess.New(subprocess.Config{
		Module: c.Module, Env: c.Env, Timeout: c.callTimeout(), Log: slog.New(slog.DiscardHandler),
	})
	return helper.CheckLoad()
}
