package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/hsmops"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
)

// ProbeToken tests the capabilities of the configured HSM and writes a report to out. It creates, uses and deletes
// test keys, and names each step on progress. It returns an error if the HSM is unusable.
func ProbeToken(ctx context.Context, cfg config.Config, out, progress io.Writer) error {
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	if err := hsmops.RejectPINChange(cfg.Dir()); err != nil {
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
	// In a drill too, the probe needs its test keys, and its sandbox hides all others.
	c.ReadOnly = false
	say := func(format string, a ...any) { _, _ = fmt.Fprintf(progress, format+"\n", a...) } // the report has the results
	prober := hsm.Prober{Progress: func(feature string) { say("testing: %s", feature) }}
	if cfg.HSM.SOPINPath() != "" {
		if prober.OfficerPIN, err = cfg.HSM.ReadSOPIN(); err != nil {
			say("warning: %v", err)
		}
		defer prober.OfficerPIN.Destroy()
	}
	defer context.AfterFunc(ctx, func() {
		say("deleting the test keys after the current HSM call; a second interrupt would leave objects labeled cs-probe")
	})()
	report, err := prober.Run(ctx, c)
	if err != nil {
		return err
	}
	if _, err = report.WriteTo(out); err == nil && report.Verdict.Keys == "" {
		err = errors.New("the HSM cannot be used: " + report.Verdict.Why)
	}
	return err
}

// drillTimeout limits the HSM fault injection test (see DrillToken). Detecting a hung HSM takes several seconds.
const drillTimeout = 5 * time.Minute

// DrillToken opens the configured HSM, injects the faults that can be simulated locally, and writes the duration of
// each outage to out.
func DrillToken(ctx context.Context, cfg config.Config, out io.Writer, log *slog.Logger) (err error) {
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, drillTimeout)
	defer cancel()
	id, err := cfg.Dir().ReadIdentity()
	if errors.Is(err, datadir.ErrUnprovisioned) {
		id = &datadir.Identity{} // a test HSM needs no node
	} else if err != nil {
		return err
	}
	device := hsmops.New(hsmops.Config{HSM: cfg.HSM, Dir: cfg.Dir(), Identity: id, Log: log})
	if err := device.Open(ctx, sensitive.Bytes{}); err != nil {
		return err
	}
	token := device.Token()
	running := make(chan error, 1)
	defer func() {
		err = errors.Join(err, device.Close(), <-running) // Run returns once the HSM is closed
	}()
	go func() { running <- token.Run(ctx) }()
	provisioned, err := token.Provisioned(ctx)
	if err == nil && provisioned {
		err = token.Load(ctx)
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	outages, err := token.Drill(ctx)
	return errors.Join(err, hsm.WriteOutages(out, outages))
}
