package hsm

import (
	"context"
	"crypto/rsa"
	"errors"
	"fmt"
)

// RecoveryKeyFunc returns the custodians' recovery key. It is called only if the HSM lacks a key.
type RecoveryKeyFunc func() (*rsa.PrivateKey, error)

// Recover stores the custodians' copy of a generation in the HSM and loads it. Generation 1 comes first, and also
// creates a node key if there is none. The plaintext keys pass through this process's memory.
func (t *Token) Recover(ctx context.Context, generation uint32, wrapped Transfer, recoveryKey RecoveryKeyFunc) error {
	if err := t.DiscardUnfinishedNodeKey(ctx); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}

	switch transfers := t.module.profile.SupportsTransfer(); {
	case transfers && generation == 1:
		return t.receiveFirst(ctx, &wrapped, recoveryKey)
	case transfers:
		return t.receiveLater(ctx, generation, &wrapped, recoveryKey)
	case generation == 1:
		return t.importFirst(ctx, &wrapped, recoveryKey)
	default:
		return t.importUnlessHeld(ctx, generation, &wrapped, recoveryKey)
	}
}

// receiveFirst recovers generation 1 into an HSM that supports key transfer, in the same way as a join.
func (t *Token) receiveFirst(ctx context.Context, wrapped *Transfer, recoveryKey RecoveryKeyFunc) error {
	there, err := t.Provisioned(ctx)
	if errors.Is(err, ErrNotProvisioned) { // the HSM of a node that joined with shared or preloaded keys
		there, err = true, t.AdoptKeys(ctx, wrapped.KeyCheckValues)
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	transfer := *wrapped
	if !there {
		if transfer, err = rewrap(ctx, wrapped, recoveryKey, t.PrepareJoin); err != nil {
			return err
		}
	}
	if err := t.ReceiveKeys(ctx, transfer); err != nil { // if the HSM already has the keys, this only verifies them
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

func (t *Token) receiveLater(ctx context.Context, generation uint32, wrapped *Transfer,
	recoveryKey RecoveryKeyFunc) error {
	transfer, err := rewrap(ctx, wrapped, recoveryKey, t.PrepareGeneration)
	if err != nil {
		return err
	}
	if err := t.ReceiveGeneration(ctx, generation, transfer); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

// rewrap wraps the keys of one generation under the key pair that prepare generates in the HSM.
func rewrap(ctx context.Context, wrapped *Transfer, recoveryKey RecoveryKeyFunc,
	prepare func(context.Context) (JoinKeys, error)) (Transfer, error) {
	key, err := recoveryKey()
	if err != nil {
		return Transfer{}, err
	}
	keys, err := prepare(ctx)
	if err != nil {
		return Transfer{}, fmt.Errorf("the HSM cannot import the keys: %w", err)
	}
	return wrapped.Rewrap(key, &keys)
}

// importFirst recovers generation 1 into an HSM without key transfer, and generates a node key if there is none.
func (t *Token) importFirst(ctx context.Context, wrapped *Transfer, recoveryKey RecoveryKeyFunc) error {
	if err := t.importUnlessHeld(ctx, 1, wrapped, recoveryKey); err != nil {
		return err
	}
	want := t.ExpectedKCVs(wrapped.KeyCheckValues)
	err := t.Load(ctx)
	if err == nil || errors.Is(err, ErrNotProvisioned) {
		err = t.AdoptKeys(ctx, want) // after a successful Load, this only compares the check values
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

func (t *Token) importUnlessHeld(ctx context.Context, generation uint32, wrapped *Transfer,
	recoveryKey RecoveryKeyFunc) error {
	held, err := t.HoldsGeneration(ctx, generation, wrapped.KeyCheckValues)
	if err == nil && !held {
		var key *rsa.PrivateKey
		if key, err = recoveryKey(); err != nil {
			return err
		}
		err = t.ImportGeneration(ctx, generation, wrapped, key)
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}
