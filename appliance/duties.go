package appliance

import (
	"context"
	"time"

	"cryptoserve/appliance/internal/host"
)

const (
	// dutyInterval is the time between two rounds of what happens by itself, and dutyTimeout bounds one.
	dutyInterval = time.Minute
	dutyTimeout  = 50 * time.Second
	// flushTimeout bounds how long a stop waits until the use of keys is committed: without a leader it never is.
	flushTimeout = 5 * time.Second
)

// duties tells the cluster how keys were used and does what is due, at each tick: see engine.Engine.RunDuties. What fails is done
// again by a later round.
func (n *node) duties(ctx context.Context, tick <-chan time.Time) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			n.activity.look(host.Now())
			n.round(ctx)
		}
	}
}

func (n *node) round(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	n.flushUsage(ctx)
	peerCAs := func() [][]byte { return n.peerCAs(ctx) }
	if err := n.pki.RenewCA(n.cluster.Leads, peerCAs); n.begins("authority", err) {
		n.log.Error("the certificate of the cluster CA is not renewed yet; it is tried again", "error", err)
	}
	if err := n.pki.SaveTrusted(); n.begins("trusted", err) {
		n.log.Error("the file of the node's identity could not be written", "error", err)
	}
	if err := n.engine.RunDuties(ctx); n.begins("duties", err) {
		n.log.Warn("a duty failed; it is tried again", "error", err)
	}
}

func (n *node) flushUsage(ctx context.Context) {
	if err := n.engine.FlushUsage(ctx); n.begins("usage", err) {
		n.log.Warn("the use counts of keys could not be committed; they are retried later, or lost when the node stops", "error", err)
	}
}

// begins reports whether a duty fails that did not at its last turn: what lasts is logged once.
func (n *node) begins(duty string, err error) bool {
	if err == nil {
		n.failing.Delete(duty)
		return false
	}
	_, before := n.failing.LoadOrStore(duty, true)
	return !before
}

// leastWait is a waiting period as engine.Config has it: there, 0 is the default and none is negative.
func leastWait(configured time.Duration) time.Duration {
	if configured == 0 {
		return -1
	}
	return configured
}
