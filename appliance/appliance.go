package appliance

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/release"
	"cryptoserve/engine/record/entity"
	"cryptoserve/hsm"
)

// ErrPIN means that the HSM rejected the PIN. Restarting with the same PIN would use up another login attempt.
var ErrPIN = hsm.ErrPIN

// Version is the version of this build. The Makefile overrides it with the linker to identify the commit.
var Version = release.Version

// init truncates Version to the maximum length in a cluster member record. The cluster would reject a longer version
// string, which would lock the node out.
func init() { Version = Version[:min(len(Version), entity.NodeNameMax)] }

// Serve runs a node until ctx is canceled. An unprovisioned node first waits for initial setup or a join. Serve writes
// "ready https://ADDR" to out once the node accepts requests. SIGHUP reloads the configuration.
func Serve(ctx context.Context, cfg config.Config, out io.Writer, log *slog.Logger) (err error) {
	n := &node{cfg: cfg, log: log}
	defer func() { err = host.WithAdvice(errors.Join(err, n.Close()), cfg.DataDir) }()
	n.reloadSignals = make(chan os.Signal, 1)
	signal.Notify(n.reloadSignals, syscall.SIGHUP)
	defer signal.Stop(n.reloadSignals)
	ready := func(address string) error {
		n.printReady(out, address)
		return nil
	}
	err = n.prepare()
	if errors.Is(err, datadir.ErrUnprovisioned) {
		provisioned, err := n.awaitSetup(ctx, out)
		if provisioned == nil {
			return err
		}
		n.onClose(provisioned)
		provisioned.reloadSignals = n.reloadSignals
		if err != nil {
			return err
		}
		if err := provisioned.restartAfterSetup(); err != nil {
			return err
		}
		return provisioned.serve(ctx, ready)
	}
	if err != nil {
		return err
	}
	if open, err := n.openUnsealed(ctx, out); ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil // stopped by a signal while starting
	} else if err != nil || !open {
		return err
	}
	return n.serve(ctx, ready)
}

func (n *node) printReady(out io.Writer, address string) {
	n.announce(out, "ready https://%s\n", address)
}
