package appliance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/hsm"
)

// drillTimeout bounds a drill. A token that hangs takes seconds to be noticed.
const drillTimeout = 5 * time.Minute

// DrillToken opens the token of a config, causes the faults that can be caused from here, and writes to out how long the token was away
// each time.
func DrillToken(ctx context.Context, cfg Config, out io.Writer, log *slog.Logger) (err error) {
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, drillTimeout)
	defer cancel()
	n := &node{cfg: cfg, log: log}
	if n.identity, err = cfg.Dir().ReadIdentity(); errors.Is(err, datadir.ErrUnprovisioned) {
		n.identity = &datadir.Identity{} // a token for tests needs no node
	} else if err != nil {
		return err
	}
	if err := n.openToken(ctx); err != nil {
		return err
	}
	running := make(chan error, 1)
	defer func() {
		err = errors.Join(err, n.Close(), <-running) // Run ends with the token
	}()
	go func() { running <- n.hsm.Run(ctx) }()
	provisioned, err := n.hsm.Provisioned(ctx)
	if err == nil && provisioned {
		err = n.hsm.Load(ctx)
	}
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	outages, err := n.hsm.Drill(ctx)
	return errors.Join(err, hsm.WriteOutages(out, outages))
}
