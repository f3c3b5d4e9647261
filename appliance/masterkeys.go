package appliance

import (
	"bytes"
	"context"
	"slices"
	"time"

	"cryptoserve/engine/derive"
	"cryptoserve/engine/secret"
)

// rotationStepTimeout bounds one step of a new master key: the token makes an RSA-4096 pair in one of them.
const rotationStepTimeout = 2 * time.Minute

// rekeyRetry is the wait after a failure to move the data directory to the active master key.
const rekeyRetry = 30 * time.Second

// newestGeneration returns the newest generation that is active, of the cluster or of a tenant.
func (n *node) newestGeneration() uint32 {
	if c := n.openedCluster.Load(); c != nil {
		for _, m := range slices.Backward(c.View().MasterKeys()) {
			if m.ActiveAt != 0 {
				return m.Generation
			}
		}
	}
	return 1
}

// runMasterKeyRotation takes the steps of a new master key, until the context ends.
func (n *node) runMasterKeyRotation(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	rekeyed, retryAt := uint32(1), time.Time{}
	for active := n.newestGeneration(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			step, cancel := context.WithTimeout(ctx, rotationStepTimeout)
			n.engine.ReconcileMasterKeys(step)
			if !time.Now().Before(retryAt) { // again after the HSM has lost and regained the key
				if err := n.engine.ReportDiskSealed(step, rekeyed); err != nil {
					n.log.Warn("the master key of the data directory could not be recorded; retrying", "error", err)
					retryAt = time.Now().Add(rekeyRetry)
				}
			}
			cancel()
		}
		if generation := n.hsmOps.Generation(""); generation != rekeyed && time.Now().After(retryAt) &&
			slices.Contains(n.hsm.Held(), generation) {
			if err := n.rekeyStorage(ctx, generation); err != nil {
				n.log.Warn("the disk is not sealed under the active master key yet; it is tried again", "error", err)
				retryAt = time.Now().Add(rekeyRetry)
			} else {
				rekeyed = generation
			}
		}
		if generation := n.newestGeneration(); generation != active {
			active = generation
			n.log.Info("new keys are made under a new master key", "generation", generation)
			if err := n.engine.RunDuties(ctx); err != nil { // keys may be due for new versions
				n.log.Warn("a duty failed; it is tried again", "error", err)
			}
		}
	}
}

// rekeyStorage seals the disk of this node under the active master key, and tells the others when that is done.
func (n *node) rekeyStorage(ctx context.Context, generation uint32) error {
	ctx, cancel := context.WithTimeout(ctx, rotationStepTimeout)
	defer cancel()
	// The one from the start may be of keys that were not active yet, and have given way to others.
	key, err := n.storageKey(ctx, generation)
	if err != nil {
		return err
	}
	if before := n.storageKeys[generation]; bytes.Equal(before.Reveal(), key.Reveal()) {
		key.Destroy()
		key = before
	}
	n.storageKeys[generation] = key
	if err := n.cluster.Cover(ctx, generation, key); err != nil {
		return err
	}
	return n.engine.ReportDiskSealed(ctx, generation)
}

// storageKey returns the key under which a generation of the master key seals what the node has on its disk.
func (n *node) storageKey(ctx context.Context, generation uint32) (secret.Bytes, error) {
	return derive.Key(ctx, n.hsm, generation, derive.Storage, n.identity.ClusterID)
}

// deriveStorageKeys derives the storage keys of the later generations that the token has.
func (n *node) deriveStorageKeys(ctx context.Context) (err error) {
	n.storageKeys = map[uint32]secret.Bytes{}
	for _, generation := range n.hsm.Held() {
		if generation > 1 && err == nil {
			n.storageKeys[generation], err = n.storageKey(ctx, generation)
		}
	}
	return err
}

// masterKeyWait is how long a node that starts waits for master keys that its token lacks.
const masterKeyWait = 5 * time.Minute

// awaitMasterKeys waits until the token has the master keys in use, which it gets now if the node has just joined.
// Without them the node goes on too, and opens what it can.
func (n *node) awaitMasterKeys(ctx context.Context) {
	for wait := time.Now().Add(masterKeyWait); n.engine.AwaitsMasterKey() && ctx.Err() == nil &&
		time.Now().Before(wait); {
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}
