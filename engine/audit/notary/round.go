package notary

import (
	"context"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/tree"
	"cryptoserve/engine/audit/witness"
	"cryptoserve/engine/fault"
)

// Run signs checkpoints until ctx is canceled.
func (n *Notary) Run(ctx context.Context) {
	tick := time.NewTicker(signInterval)
	defer tick.Stop()
	for {
		n.report("", n.round(ctx))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// round signs a checkpoint if the log has grown, collects cosignatures and records the result in the cluster. It also
// signs a checkpoint for an empty log, because the other nodes learn this node's witness key from the recorded
// checkpoint.
func (n *Notary) round(ctx context.Context) error {
	head, err := n.tree.Grow(ctx)
	if err != nil {
		return err
	}
	before := n.newest.Load()
	if before != nil && before.Head == head {
		switch {
		case time.Since(before.At) < witnessRetryInterval || time.Since(n.resubmittedAt) < witnessRetryInterval:
			return nil
		case n.missing == 0 && n.recorded:
			n.resubmit(ctx, before)
			return nil
		}
	}
	s, err := n.sign(ctx, head)
	if err != nil {
		return err
	}
	n.signing.Store(s)
	if before == nil || before.Origin != s.Origin { // peers need the log's keys before they can cosign
		if err := n.Record(ctx, s); err != nil && !errors.Is(err, fault.Conflict) {
			return err
		}
	}
	n.cosign(ctx, s)
	n.publish(s)
	err = n.Record(ctx, s)
	n.recorded = err == nil
	n.clusterRejected.Store(errors.Is(err, fault.Conflict)) // the cluster has a conflicting checkpoint for this log
	n.report("the cluster", err)
	return nil
}

func (n *Notary) sign(ctx context.Context, head tree.Head) (*Signed, error) {
	if n.signer == nil || n.first != head.First {
		origin, memory := checkpoint.OriginFrom(n.Cluster, n.Node, head.First), n.MemoryKey
		if head.First > 1 {
			// The log restarted after losing records, so it counts as a new log with a new origin. A trust policy
			// allows each signing key for only one log, so derive a new in-memory key. The previous log keeps its key,
			// and existing proofs remain valid.
			seed, err := hkdf.Key(sha256.New, memory.Seed(), nil, "cryptoserve/1/audit-log/"+origin, ed25519.SeedSize)
			if err != nil {
				return nil, err
			}
			memory = ed25519.NewKeyFromSeed(seed)
		}
		signer, err := checkpoint.NewSigner(origin, memory, n.HSMKey)
		if err != nil {
			return nil, err
		}
		n.signer, n.first, n.feeders, n.disputing = signer, head.First, map[string]*witness.Feeder{}, nil
	}
	text, err := n.signer.Sign(ctx, head.Tree)
	return &Signed{Head: head, Origin: n.signer.Origin(), Keys: n.signer.Keys(), Witness: n.cosigner.Key(), Text: text, At: time.Now()}, err
}

// publish makes s the checkpoint that is served, and wakes any goroutines waiting for it.
func (n *Notary) publish(s *Signed) {
	n.newest.Store(s)
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.changed)
	n.changed = make(chan struct{})
}

// cosign appends to s the cosignatures of all witnesses that respond in time. The node also acts as its own witness,
// which gives it a record of what it signed even if its log is altered later.
func (n *Notary) cosign(ctx context.Context, s *Signed) {
	ctx, cancel := context.WithTimeout(ctx, n.WitnessTimeout)
	defer cancel()
	all := append([]Witness{{Key: n.cosigner.Key(), Post: n.witness.HandleAddCheckpoint}}, n.Witnesses()...)
	lines := make([][]byte, len(all))
	disputing := make([]bool, len(all))
	var wait sync.WaitGroup
	for i, w := range all {
		f, err := n.feeder(w)
		if err != nil {
			n.report(w.Key, err)
			continue
		}
		wait.Go(func() {
			line, err := f.Feed(ctx, s.Text, n.tree)
			lines[i] = line
			if isForkError(err) {
				disputing[i], err = n.verifyForkClaim(ctx, w, s, err)
			}
			n.report(w.Key, err)
		})
	}
	wait.Wait()
	nodes, cosigned := 0, 0
	for i, w := range all {
		if w.Latest == nil {
			nodes++
			if lines[i] != nil {
				cosigned++
			}
		}
	}
	if cosigned > nodes/2 {
		n.noQuorumSince.Store(nil)
		n.lastCosigned.Store(s.Next() - 1)
	} else if n.noQuorumSince.Load() == nil {
		n.noQuorumSince.Store(new(time.Now()))
	}
	n.missing = 0
	still := map[string]bool{} // a fork report stands until that witness cosigns again
	for i, w := range all {
		if lines[i] != nil {
			continue
		}
		n.missing++
		if disputing[i] || n.disputing[w.Key] {
			still[w.Key] = true
		}
	}
	n.disputing = still
	n.disputed.Store(len(still) > 0)
	s.Text = slices.Concat(append([][]byte{s.Text}, lines...)...)
}

// resubmit sends an idle log's checkpoint to the external witnesses again. Anyone can replay an older checkpoint to an
// external witness. The witness reports a rollback unless it sees the current checkpoint soon afterward, so regular
// resubmission prevents a false alarm.
func (n *Notary) resubmit(ctx context.Context, s *Signed) {
	n.resubmittedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, n.WitnessTimeout)
	defer cancel()
	var wait sync.WaitGroup
	var rejected atomic.Bool
	for _, w := range n.Witnesses() {
		if w.Latest == nil {
			continue
		}
		f, err := n.feeder(w)
		if err != nil {
			continue // already logged by cosign
		}
		wait.Go(func() {
			if _, err := f.Feed(ctx, s.Text, n.tree); err != nil {
				rejected.Store(true)
			}
		})
	}
	wait.Wait()
	if rejected.Load() {
		n.missing, n.resubmittedAt = n.missing+1, time.Time{} // the next round retries all witnesses and logs the error
	}
}

// feeder returns the Feeder for a witness. It must be called only from Run.
func (n *Notary) feeder(w Witness) (*witness.Feeder, error) {
	if f := n.feeders[w.Key]; f != nil {
		return f, nil
	}
	f, err := witness.NewFeeder(w.Key, w.Post)
	if err == nil {
		n.feeders[w.Key] = f
	}
	return f, err
}

// maxLoggedReasons limits how many distinct errors are logged for one witness until it next succeeds.
const maxLoggedReasons = 10

// report logs an error from the named witness, or from the notary itself if name is empty. A nil err reports success.
// Between two successes, each distinct error is logged only once. Suppressing only immediate repeats would not be
// enough, because several errors alternate every second on a full disk.
func (n *Notary) report(name string, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	n.mu.Lock()
	reasons := n.reasons[name]
	isNew := err != nil && len(reasons) < maxLoggedReasons && !slices.Contains(reasons, err.Error())
	switch {
	case err == nil:
		delete(n.reasons, name)
	case isNew:
		n.reasons[name] = append(reasons, err.Error())
	}
	n.mu.Unlock()
	if !isNew {
		return
	}
	name, _, _ = strings.Cut(name, "+") // log only the name; the public key could be mistaken for a secret
	n.Logger.Warn("failed to publish cosigned audit checkpoint; will retry", "witness", name, "error", err)
}
