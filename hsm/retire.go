package hsm

import (
	"context"
	"errors"
	"slices"

	"cryptoserve/engine/fault"
)

// DropGeneration deletes the master and wrapping keys of a retired generation from the HSM. It deletes them even if
// another cluster created them, so the caller must have the operator's confirmation. If the master key's check value
// differs from Config.CheckValue, nothing is deleted. DropGeneration is idempotent, including across nodes that share
// the HSM. It must not be called while the keys are still needed.
func (t *Token) DropGeneration(ctx context.Context, generation uint32) error {
	const op = "hsm.DropGeneration"
	return t.removeGeneration(ctx, op, generation, func(s *session, labels []string) error {
		master := LabelOf(LabelMaster, generation)
		found, err := t.findLabel(s, master)
		if err != nil {
			return err
		}
		if len(found) == 0 { // no master key to verify, so delete only this cluster's objects
			return t.deleteOwn(op, s, labels...)
		}
		for _, h := range found {
			kcv, err := t.hmacKCV(s, h)
			if err != nil {
				return err
			}
			if !t.hasExpectedKCV(generation, kcv) {
				t.logNotDeleted(master)
				return nil
			}
		}
		for _, label := range labels {
			if err := t.deleteLabel(s, label); err != nil {
				return notDeletedError(op, label, err)
			}
		}
		return nil
	})
}

// DiscardGeneration deletes the master and wrapping keys that this cluster created for a master key rotation that was
// then canceled. Keys whose CKA_ID does not carry this cluster's ID are left in place.
func (t *Token) DiscardGeneration(ctx context.Context, generation uint32) error {
	const op = "hsm.DiscardGeneration"
	return t.removeGeneration(ctx, op, generation, func(s *session, labels []string) error {
		return t.deleteOwn(op, s, labels...)
	})
}

// removeGeneration unloads a key generation and calls remove with the labels of its master and wrapping keys. The
// master key's label comes last, because a generation is discovered through its master key. If the deletion is
// interrupted, a retry can still find the generation.
func (t *Token) removeGeneration(
	ctx context.Context, op string, generation uint32, remove func(s *session, labels []string) error,
) error {
	if generation < 2 || generation == t.Generation("") {
		return fault.New(fault.Conflict, op, "neither the generation 1 master key nor the active master key can "+
			"be deleted from the HSM")
	}
	t.unloadGeneration(generation) // even if the HSM is down
	if err := t.lockKeygen(ctx, op); err != nil {
		return err
	}
	defer t.unlockKeygen()
	return t.doExclusive(ctx, op, func(all []*session) error {
		t.unloadGeneration(generation)
		list := labels(t.generationSpecs(generation))
		slices.Reverse(list)
		return errors.Join(remove(all[0], list), t.syncFiles(op))
	})
}
