package appliance

import (
	"context"
	"errors"
	"io"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/hsm"
)

// ProbeToken writes what the token of a config can do to out, as text. It logs in once, and makes, uses and deletes trial keys. It fails
// when the token cannot be used.
func ProbeToken(ctx context.Context, cfg Config, out io.Writer) error {
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	c, store, err := cfg.HSM.ClientConfig()
	if err != nil {
		return err
	}
	if c.PIN, err = cfg.HSM.ReadPIN(); err != nil {
		return err
	}
	defer c.PIN.Destroy()
	if store != nil {
		c.AfterLogin = store.Sync
	}
	report, err := hsm.Probe(ctx, c)
	if err != nil {
		return err
	}
	if _, err = report.WriteTo(out); err == nil && report.Verdict.Keys == "" {
		err = errors.New("the token cannot be used: " + report.Verdict.Why)
	}
	return err
}
