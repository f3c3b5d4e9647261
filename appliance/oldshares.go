package appliance

import (
	"context"
	"errors"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/deadline"
	"cryptoserve/engine/sys/seam"
)

// revokeOldShares rotates the cluster's master key if replaced custodians can recover it, so that the node takes no further
// backup that their shares open. It returns a line for the operator if they still do.
func (n *node) revokeOldShares(ctx context.Context) string {
	err := n.rotateForNewShares(ctx)
	remaining := n.engine.MasterKeys.OldShares()
	if err == nil || remaining == nil {
		return ""
	}

	return "WARNING: the earlier shares still open new backups, because the master key is not rotated yet: " +
		err.Error() + "\nStart the node. " + remaining.NextStep + "\n"
}

// oldSharesNote says what the shares from before a ceremony still yield after the rotation, or returns "" if there are none.
func oldSharesNote(c *entity.Custodians) string {
	if c.ReplacedAt() == 0 {
		return ""
	}
	return "the master key was rotated, so earlier shares open no later backup; update any off-site HSM copy\n" +
		"earlier shares and an earlier backup still yield the existing keys; if they are exposed, continue with " +
		"runbooks/removed-node.md\n"
}

func (n *node) rotateForNewShares(ctx context.Context) error {
	ctx, cancel := deadline.WithTimeout(ctx, rotationStepTimeout)
	defer cancel()

	tick := time.NewTicker(seam.Interval(250*time.Millisecond, 50*time.Millisecond))
	defer tick.Stop()

	for {
		done, err := n.engine.MasterKeys.RevokeOldShares(ctx, n.custodiansCall())
		if err != nil {
			return errors.New(nodes.ErrorDetail(err))
		}
		if done {
			return nil
		}

		n.engine.MasterKeys.WatchRotation(ctx)
		if blocked := n.engine.MasterKeys.StalledRotation(); blocked != nil {
			return errors.New(blocked.Detail)
		}

		select {
		case <-ctx.Done():
			return errors.New("the rotation is still in progress")
		case <-tick.C:
		}
	}
}
