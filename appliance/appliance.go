package appliance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/directory"
	"cryptoserve/hsm"
)

// ErrPIN means that the token refused the PIN. Starting again with the same PIN would use up another of its tries.
var ErrPIN = hsm.ErrPIN

// Version is the version of this build, set by the linker.
var Version = "development"

// A member record with a longer version is rejected, which would keep the node out of its cluster.
func init() { Version = Version[:min(len(Version), directory.NodeNameMax)] }

// Serve runs a node until ctx ends. One that does not exist yet waits until somebody makes it, with 'cryptoserve init'. It writes the line
// "ready https://ADDR" to out once it answers; its log goes to the logger made by NewLog. SIGHUP has it read its configuration again.
func Serve(ctx context.Context, cfg Config, out io.Writer, log *slog.Logger) (err error) {
	n := &node{cfg: cfg, log: log}
	defer func() { err = host.WithAdvice(errors.Join(err, n.Close()), cfg.DataDir) }()
	n.hangups = make(chan os.Signal, 1)
	signal.Notify(n.hangups, syscall.SIGHUP)
	defer signal.Stop(n.hangups)
	err = n.prepare()
	if errors.Is(err, datadir.ErrUnprovisioned) {
		made, err := n.awaitFirstRun(ctx, out)
		if made == nil {
			return err
		}
		n.onClose(made)
		made.hangups = n.hangups
		if err != nil {
			return err
		}
		return made.serve(ctx, func(address string) error { return announce(out, address) })
	}
	if err != nil {
		return err
	}
	if open, err := n.openUnsealed(ctx, out); err != nil || !open {
		return err
	}
	return n.serve(ctx, func(address string) error { return announce(out, address) })
}

// prepare does what comes before the parts of a node are opened. It returns datadir.ErrUnprovisioned when there is no node.
func (n *node) prepare() error {
	if err := n.cfg.Validate(); err != nil {
		return err
	}
	host.TuneGC()
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	if err := n.lock(); err != nil {
		return err
	}
	if err := n.selfTest(); err != nil {
		return err
	}
	var err error
	if n.identity, err = n.cfg.Dir().ReadIdentity(); err != nil {
		return err
	}
	return n.cfg.Dir().RemoveUnfinished() // a power cut may have come before it
}

// start opens a node that exists.
func (n *node) start(ctx context.Context) error {
	if err := n.prepare(); errors.Is(err, datadir.ErrUnprovisioned) {
		return fmt.Errorf("%s: %w; make one with 'cryptoserved serve' and 'cryptoserve init'", n.cfg.DataDir, err)
	} else if err != nil {
		return err
	}
	return n.open(ctx)
}

// open opens the parts of a node that has been provisioned.
func (n *node) open(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if err := n.openAudit(); err != nil {
		return err
	}
	if err := n.openKeys(ctx); err != nil {
		return err
	}
	return n.openRest(ctx)
}

// openKeys opens the token and finds the keys of this node in it.
func (n *node) openKeys(ctx context.Context) error {
	if err := n.openToken(ctx); err != nil {
		return err
	}
	if err := n.hsm.Load(ctx); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	return n.identity.CheckMasterKey(n.hsm.MasterKCV())
}

// openRest opens what needs the keys.
func (n *node) openRest(ctx context.Context) error {
	if err := n.openAuthority(); err != nil {
		return err
	}
	if err := n.openNetwork(); err != nil {
		return err
	}
	if err := n.openCluster(ctx); err != nil {
		return err
	}
	if err := n.openEngine(); err != nil {
		return err
	}
	if err := n.openCertificates(); err != nil {
		return err
	}
	return n.openSignIn(ctx)
}

func announce(out io.Writer, address string) error {
	_, err := fmt.Fprintf(out, "ready https://%s\n", address)
	return err
}
