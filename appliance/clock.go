package appliance

import (
	"context"
	"time"

	"cryptoserve/appliance/internal/health"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fleet"
)

const (
	// clockFile holds the state of the clock guard in the data directory.
	clockFile = "clock.json"
	// clockInterval is how often the guard is checked. It is saved every periodicInterval.
	clockInterval = 5 * time.Second
)

// openClock opens the clock guard. It must run before this process writes an audit record: a node without guard state
// takes its reference from the last one. A node that has just joined has neither and learns it from the other nodes.
func (n *node) openClock() {
	cfg := clock.Config{
		File: n.cfg.Dir().Path(clockFile), Anchor: n.audit.LastWritten(),
		Wall: func() time.Time { return host.Now() },
	}
	if cfg.Anchor.IsZero() {
		cfg.Anchor = clock.Unknown
	}
	var err error
	n.clock, err = clock.Open(cfg)
	if n.identity.MasterKCV == "" && !n.identity.Joined { // initial setup: nothing is scheduled yet
		err = n.clock.Confirm(n.clock.Read())
	}
	n.logClockFile(err)
	n.onClose(closerFunc(func() error {
		n.logClockFile(n.clock.Save())
		return nil
	}))
}

// logClockFile logs a failure to read or save the guard's state. It is not fatal: stale state only delays deletions.
func (n *node) logClockFile(err error) {
	if n.isNewFailure("clock file", err) {
		n.log.Warn("failed to read or save clock guard state", "error", err)
	}
}

// syncClock consults the other nodes if the wall clock has diverged from the guard's reference time or a peer's clock
// is ahead.
func (n *node) syncClock(ctx context.Context) {
	if n.peers.Standalone() {
		return
	}
	if n.clock.Read().Gap().Abs() > clock.MaxSkew || n.peers.ClockAhead(clock.MaxSkew) {
		n.engine.SyncClock(ctx)
	}
}

// watchClock saves the guard, synchronizes it and logs when the clock loses or regains trust, until ctx is canceled.
func (n *node) watchClock(ctx context.Context) {
	tick := time.NewTicker(clockInterval)
	defer tick.Stop()
	for trusted, saved := true, time.Now(); ; {
		due := time.Since(saved) >= periodicInterval
		if due || !trusted {
			n.syncClock(ctx)
		}
		problem := n.clockFinding()
		changed := trusted != (problem == nil)
		switch trusted = problem == nil; {
		case changed && trusted:
			n.log.Info("clock is trusted again")
		case changed:
			n.log.Warn("clock is not trusted", "detail", problem.Detail, "next_step", problem.NextStep)
		}
		if due || changed {
			n.logClockFile(n.clock.Save())
			saved = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// clockFinding returns the finding for an untrusted clock, or nil.
func (n *node) clockFinding() *fleet.Problem {
	r := n.clock.Read()
	// A member that was down, or has just joined, first asks the others whether the time has really passed.
	if r.Trusted() || n.identity.Joined && !n.clockSynced.Load() {
		return nil
	}
	return health.UntrustedClock(r)
}
