package appliance

import (
	"context"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/finding"
	"cryptoserve/appliance/internal/hsmops"
)

// bootstrapSweepTimeout limits how long an unresponsive HSM delays the start of a sealed or unprovisioned node.
const bootstrapSweepTimeout = 10 * time.Second

// sweepBeforeLogin deletes the join keys of interrupted transfers from the HSM of a sealed or unprovisioned node, and
// returns a finding if a trusted one remains. The node tries again when it logs in.
func (n *node) sweepBeforeLogin(ctx context.Context) []wire.Reason {
	identity := n.identity
	if identity == nil {
		unfinished, err := n.cfg.Dir().ReadUnfinished()
		if err != nil {
			return nil // no setup has begun that could have wrapped the keys for custodians
		}
		identity = unfinished
	}

	ctx, cancel := context.WithTimeout(ctx, bootstrapSweepTimeout)
	defer cancel()

	device := hsmops.New(hsmops.Config{HSM: n.cfg.HSM, Dir: n.cfg.Dir(), Identity: identity, Log: n.log})
	remaining := make(chan []string, 1)
	go func() {
		labels, err := device.DeleteJoinKeysWithoutLogin(ctx)
		if err != nil {
			n.log.Warn("failed to check HSM for leftover join keys; will retry at login", "error", err)
		}
		remaining <- labels
	}()

	select {
	case labels := <-remaining:
		return finding.Reasons(finding.CheckJoinKeys(labels))
	case <-ctx.Done():
		return nil
	}
}
