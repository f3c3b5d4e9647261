package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const (
	// resealTimeout limits the time that one round of periodic tasks spends re-encrypting stored keys. The next round
	// continues the work.
	resealTimeout = 20 * time.Second
	// resealBatchBytes is the amount of re-encrypted key data per Raft log entry.
	resealBatchBytes = 64 << 10
)

// resealDue finds stored keys that are still encrypted under an older master key, and re-encrypts them under their
// tenant's active master key. Each batch of keys is committed independently, so the work can be interrupted safely and
// the keys stay usable throughout.
//
// A key is skipped while a standby lacks the active master key; see directory.MasterKey.AwaitedStandbys.
func (e *Engine) resealDue(ctx context.Context) error {
	if len(e.store.View().MasterKeys()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resealTimeout)
	defer cancel()
	var batch []command.ResealedKey // all encrypted under the same master key
	bytes, active := 0, uint32(0)
	commit := func() error {
		if len(batch) == 0 {
			return nil
		}
		c := e.base.PeriodicCall("")
		r := c.Begin(rbac.MoveMasterKey)
		r.Resource, r.Cause = fmt.Sprint(active), "resealed"
		err := e.base.Change(context.WithoutCancel(ctx), c, &r, rbac.MoveMasterKey, func() (command.Command, error) {
			return command.ResealKeys{Keys: batch, At: e.now().UnixMilli()}, nil
		})
		if err == nil {
			e.log.Info("re-encrypted stored keys under the active master key", "keys", len(batch), "generation", active)
		}
		batch, bytes = nil, 0
		return err
	}
	ready := generationsOnStandbys(e.store.View())
	var errs []error
	for of, k := range startingAfter(e.tasks.lastResealFailure, e.keysToReseal()) {
		if ctx.Err() != nil {
			break
		}
		if !ready[e.hsm.Generation(k.Tenant)] {
			continue
		}
		sealed, err := derive.Reseal(ctx, e.resealHSM(k), of, k.Sealed)
		if err != nil {
			e.tasks.lastResealFailure = storedKeyIDOf(k)
		}
		if err != nil && ctx.Err() == nil {
			errs = append(errs, fmt.Errorf("failed to re-encrypt key %s in %s: %w", k.ID, k.Tenant, err))
			if len(errs) == maxResealErrors {
				break
			}
		}
		if err != nil {
			continue
		}
		generation, _ := keys.SealedUnder(sealed)
		if !ready[generation] { // activated since the check above
			continue
		}
		if generation != active {
			if err := commit(); err != nil {
				return err
			}
			active = generation
		}
		k.Was, k.Sealed = sha256.Sum256(k.Sealed), sealed
		batch, bytes = append(batch, k), bytes+len(sealed)+len(k.ID)
		if bytes >= resealBatchBytes {
			if err := commit(); err != nil {
				return err
			}
		}
	}
	return errors.Join(append(errs, commit())...)
}

// generationsOnStandbys returns the set of activated master key generations that wait for no standby.
func generationsOnStandbys(view usecase.View) map[uint32]bool {
	ready, members := map[uint32]bool{1: true}, view.Members()
	for _, m := range view.MasterKeys() {
		ready[m.Generation] = m.Live() && len(m.AwaitedStandbys(members)) == 0
	}
	return ready
}

// maxResealErrors is the number of re-encryption failures after which a round stops, because that many failures suggest
// a failing HSM or corrupt keys. The next round starts after the last failed key.
const maxResealErrors = 10

// storedKeyID identifies an encrypted key in the replicated state.
type storedKeyID struct {
	kind       command.SealedIn
	tenant, id string
}

func storedKeyIDOf(k command.ResealedKey) storedKeyID { return storedKeyID{k.Of, k.Tenant, k.ID} }

// startingAfter iterates over a list in rotated order: it starts after the given item, wraps around, and ends with that
// item. If the item is not in the list, the order is unchanged.
func startingAfter(
	last storedKeyID, list iter.Seq2[derive.Owner, command.ResealedKey],
) iter.Seq2[derive.Owner, command.ResealedKey] {
	return func(yield func(derive.Owner, command.ResealedKey) bool) {
		passed := false
		for of, k := range list {
			if passed && !yield(of, k) {
				return
			}
			passed = passed || storedKeyIDOf(k) == last
		}
		for of, k := range list {
			if !yield(of, k) || passed && storedKeyIDOf(k) == last {
				return
			}
		}
	}
}

// keysToReseal yields every stored key that is encrypted under an older master key than its tenant's active master key,
// together with the derive.Owner needed to decrypt it. It skips keys under a retired master key, which no node
// can decrypt. Before 1.3.0, restoring an old backup could bring such keys back.
func (e *Engine) keysToReseal() iter.Seq2[derive.Owner, command.ResealedKey] {
	view := e.store.View()
	retired := map[uint32]bool{}
	for _, m := range view.MasterKeys() {
		retired[m.Generation] = m.RetiredAt != 0
	}
	return func(yield func(derive.Owner, command.ResealedKey) bool) {
		for _, t := range view.Tenants() {
			active := e.hsm.Generation(t.ID)
			if active <= 1 {
				continue
			}
			due := func(generation uint32) bool { return generation < active && !retired[generation] }
			for record, k := range view.SealedKeys(t.ID, due) {
				if !yield(sealedKeyOwner(record), k) {
					return
				}
			}
		}
	}
}

// sealedKeyOwner returns the associated data of a record's sealed key. A test requires a case for each kind that is
// re-encrypted. For any other it returns the zero Owner, with which decryption fails.
func sealedKeyOwner(record any) derive.Owner {
	switch r := record.(type) {
	case *keys.Version:
		return derive.OwnerOf(r)
	case *directory.Application:
		return iam.KeyOwner(r)
	case *directory.SecretVersion:
		return derive.SecretOwner(r)
	case *keys.LegacyKey:
		return legacyPairOwner(r)
	default:
		return derive.Owner{}
	}
}
