package appliance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
)

// masterStep bounds one step of a new master key: the token makes an RSA-4096 pair in one of them.
const masterStep = 2 * time.Minute

// coverRetry is the wait after a failure to move the data directory to the active master key.
const coverRetry = 30 * time.Second

// masterKeeper is the token as the engine's MasterKeeper.
type masterKeeper struct{ node *node }

// MasterKeys returns the check values of the generations that the token has.
func (k masterKeeper) MasterKeys() map[uint32]directory.KeyCheckValues {
	list := map[uint32]directory.KeyCheckValues{}
	for generation, kcvs := range k.node.hsm.Generations() {
		list[generation] = checkValues(kcvs)
	}
	return list
}

// FindMasterKeys loads what the token has by now.
func (k masterKeeper) FindMasterKeys(ctx context.Context) error {
	return hsm.Explain(k.node.hsm.Load(ctx))
}

// MakeMasterKey makes a generation in the token.
func (k masterKeeper) MakeMasterKey(ctx context.Context, generation uint32) error {
	_, err := k.node.hsm.MakeGeneration(ctx, generation)
	return hsm.Explain(err)
}

// CanMakeMasterKey checks the profile and the existing objects.
func (k masterKeeper) CanMakeMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.node.hsm.CanMakeGeneration(ctx, generation))
}

// CanWrapMasterKey checks that the SO PIN is available. It does not try the PIN.
func (k masterKeeper) CanWrapMasterKey() error {
	pin, err := k.node.cfg.HSM.ReadSOPIN()
	pin.Destroy()
	return err
}

// MasterKeyCreator reads the cluster ID of a generation's objects.
func (k masterKeeper) MasterKeyCreator(ctx context.Context, generation uint32) (keys.Creator, error) {
	creator, err := k.node.hsm.Creator(ctx, generation)
	return creator, hsm.Explain(err)
}

// InheritedKeys reports whether the cluster started with another cluster's master key.
func (k masterKeeper) InheritedKeys() bool { return k.node.hsmCluster().Inherited }

// AskMasterKey has the token make a pair for the keys, and the node key sign the request.
func (k masterKeeper) AskMasterKey(ctx context.Context, generation uint32) (in directory.MasterRequest, err error) {
	keys, err := k.node.hsm.PrepareGeneration(ctx)
	if errors.Is(err, hsm.ErrNoTransfer) {
		return in, fault.Wrap(fault.Unavailable, "appliance.master-key", fmt.Sprintf("the token has no %s, and its module takes no keys from "+
			"other tokens: copy the keys of generation %d from the token of a node that has them, with the vendor's tool",
			hsm.LabelOf(hsm.LabelMaster, generation), generation), err)
	}
	if err != nil {
		return in, hsm.Explain(err)
	}
	in = directory.MasterRequest{NodeKey: keys.Node, JoinKey: keys.Join, OAEP: string(keys.OAEPHash)}
	in.Signature, err = k.node.hsm.SignAsNode(ctx, in.Digest(k.node.identity.ClusterID, k.node.identity.NodeID, generation))
	return in, err
}

// WrapMasterKey has the token wrap a generation for another node's. The security officer makes it trust the key that asks.
func (k masterKeeper) WrapMasterKey(ctx context.Context, generation uint32, in *directory.MasterRequest) (directory.KeyTransfer, error) {
	transfer, err := k.node.transferKeys(ctx, generation, in.JoinKey, algs.Name(in.OAEP))
	return transfer, hsm.Explain(err)
}

// ReceiveMasterKey brings the keys into the token.
func (k masterKeeper) ReceiveMasterKey(ctx context.Context, generation uint32, in *directory.KeyTransfer) error {
	return hsm.Explain(k.node.hsm.ReceiveGeneration(ctx, generation, transferOf(in)))
}

// DropMasterKey deletes a generation from the token.
func (k masterKeeper) DropMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.node.hsm.DropGeneration(ctx, generation))
}

// DiscardMasterKey deletes the keys of a canceled rotation from the HSM.
func (k masterKeeper) DiscardMasterKey(ctx context.Context, generation uint32) error {
	return hsm.Explain(k.node.hsm.DiscardGeneration(ctx, generation))
}

// generation returns the generation of the master key under which new keys of a tenant are made, or of the cluster if that is empty.
func (n *node) generation(tenant string) uint32 {
	if c := n.opened.Load(); c != nil {
		return c.View().Generation(tenant)
	}
	return 1
}

// newestGeneration returns the newest generation that is active, of the cluster or of a tenant.
func (n *node) newestGeneration() uint32 {
	if c := n.opened.Load(); c != nil {
		for _, m := range slices.Backward(c.View().MasterKeys()) {
			if m.ActiveAt != 0 {
				return m.Generation
			}
		}
	}
	return 1
}

// keepMasterKeys takes the steps of a new master key, until the context ends.
func (n *node) keepMasterKeys(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	covered, rest := uint32(1), time.Time{}
	for active := n.newestGeneration(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			step, cancel := context.WithTimeout(ctx, masterStep)
			n.engine.KeepMasterKeys(step)
			if !time.Now().Before(rest) { // again after the HSM has lost and regained the key
				if err := n.engine.TellCovered(step, covered); err != nil {
					n.log.Warn("the master key of the data directory could not be recorded; retrying", "error", err)
					rest = time.Now().Add(coverRetry)
				}
			}
			cancel()
		}
		if now := n.generation(""); now != covered && time.Now().After(rest) && slices.Contains(n.hsm.Held(), now) {
			if err := n.coverDisk(ctx, now); err != nil {
				n.log.Warn("the disk is not sealed under the active master key yet; it is tried again", "error", err)
				rest = time.Now().Add(coverRetry)
			} else {
				covered = now
			}
		}
		if now := n.newestGeneration(); now != active {
			active = now
			n.log.Info("new keys are made under a new master key", "generation", now)
			if err := n.engine.RunDuties(ctx); err != nil { // keys may be due for new versions
				n.log.Warn("a duty failed; it is tried again", "error", err)
			}
		}
	}
}

// coverDisk seals the disk of this node under the active master key, and tells the others when that is done.
func (n *node) coverDisk(ctx context.Context, generation uint32) error {
	ctx, cancel := context.WithTimeout(ctx, masterStep)
	defer cancel()
	// The one from the start may be of keys that were not active yet, and have given way to others.
	key, err := n.storageKey(ctx, generation)
	if err != nil {
		return err
	}
	if before := n.covers[generation]; bytes.Equal(before.Reveal(), key.Reveal()) {
		key.Destroy()
		key = before
	}
	n.covers[generation] = key
	if err := n.cluster.Cover(ctx, generation, key); err != nil {
		return err
	}
	return n.engine.TellCovered(ctx, generation)
}
