package hsmops

import (
	"context"
	"crypto/hmac"
	"crypto/rsa"
	"errors"
	"fmt"
	"os"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

// RecoveryKeyFunc returns the recovery key, prompting for the shares on its first call.
type RecoveryKeyFunc func() (*rsa.PrivateKey, error)

// OpenForRecovery opens the HSM that receives the keys. A SoftHSM2 token is created only after the shares are verified.
func (m *Manager) OpenForRecovery(ctx context.Context, recoveryKey RecoveryKeyFunc) error {
	mark := m.dir.Path("token.unfinished")
	interrupted, err := host.Exists(mark)
	if err != nil {
		return err
	}
	create, err := m.cfg.NeedsNewToken(interrupted)
	if err != nil {
		return err
	}
	if create {
		if err := m.cfg.CheckNewToken(); err != nil {
			return err
		}
		if _, err := recoveryKey(); err != nil {
			return err
		}
	}
	return m.OpenOrCreate(ctx, interrupted, func(creating bool) error {
		if creating {
			return atomicfile.Replace(mark, nil)
		}
		return os.Remove(mark)
	})
}

// RecoverKeys imports every master key generation that the HSM does not have yet.
func (m *Manager) RecoverKeys(ctx context.Context, c *directory.Custodians, recoveryKey RecoveryKeyFunc) error {
	first := c.Wrapped(1)
	rewrapped := func(
		wrapped *directory.KeyTransfer, prepare func(context.Context) (hsm.JoinKeys, error),
	) (t hsm.Transfer, err error) {
		if err := m.token.CanReceiveKeys(); err != nil {
			return t, fmt.Errorf("this HSM cannot import the keys; use an HSM with the 'full' profile: %w", err)
		}
		key, err := recoveryKey()
		if err != nil {
			return t, err
		}
		keys, err := prepare(ctx)
		if err != nil {
			return t, fmt.Errorf("the HSM cannot import the keys: %w", err)
		}
		t = ToTransfer(wrapped)
		return t.Rewrap(key, &keys)
	}
	there, err := m.token.Provisioned(ctx)
	if errors.Is(err, hsm.ErrNotProvisioned) { // the HSM of a node that joined with shared or preloaded keys
		there, err = true, m.token.AdoptKeys(ctx, hsm.KCVs(first.Check))
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	transfer := ToTransfer(first)
	if !there {
		if transfer, err = rewrapped(first, m.token.PrepareJoin); err != nil {
			return err
		}
	}
	if err := m.token.ReceiveKeys(ctx, transfer); err != nil { // if the HSM already has the keys, this only verifies them
		return fmt.Errorf("HSM: %w", err)
	}
	for i := range c.Keys {
		k := &c.Keys[i]
		if k.Generation == 1 {
			continue
		}
		proof, err := derive.CustodianProof(ctx, m.token, k.Generation, k.Transfer.Master, k.Transfer.WrapPrivate,
			k.Transfer.WrapSecret)
		if err != nil {
			return fmt.Errorf("HSM: %w", err)
		}
		if !hmac.Equal(proof, k.Proof) {
			return fmt.Errorf("master key generation %d in this backup failed authentication and was not "+
				"imported; the backup has been modified, so use another copy", k.Generation)
		}
		if _, there := m.token.Generations()[k.Generation]; there {
			continue
		}
		if transfer, err = rewrapped(&k.Transfer, m.token.PrepareGeneration); err != nil {
			return err
		}
		if err := m.token.ReceiveGeneration(ctx, k.Generation, transfer); err != nil {
			return fmt.Errorf("HSM: %w", err)
		}
	}
	return m.Sync()
}
