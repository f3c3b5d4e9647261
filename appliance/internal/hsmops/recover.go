package hsmops

import (
	"context"
	"crypto/hmac"
	"crypto/rsa"
	"errors"
	"fmt"
	"sync"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

// ErrNoWrappingKeys means that a backup from a derive-only HSM was to be recovered into an HSM with a full profile.
var ErrNoWrappingKeys = errors.New("the backup has no wrapping keys")

// RecoveryKeyFunc returns the recovery key, prompting for the shares on its first call.
type RecoveryKeyFunc = hsm.RecoveryKeyFunc

// OpenForRecovery opens the HSM that receives the keys. A SoftHSM2 token is created only after the shares are verified.
func (m *Manager) OpenForRecovery(ctx context.Context, c *entity.Custodians, recoveryKey RecoveryKeyFunc) error {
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
		if err := checkRecoverable(c); err != nil && m.cfg.Profile == "" { // SoftHSM2 has a full profile by default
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
		return atomicfile.Remove(mark)
	})
}

// checkRecoverable fails if the backup lacks wrapping keys that an HSM with a full profile needs.
func checkRecoverable(c *entity.Custodians) error {
	for i := range c.Keys {
		if k := &c.Keys[i]; k.Transfer.MasterOnly() {
			return fault.Wrap(fault.Conflict, "appliance.recover", fmt.Sprintf("master key generation %d in this backup "+
				"has no wrapping keys, but this HSM has a full profile; set hsm.profile to 'minimal', or to a profile "+
				"file with 'keys: derive-only', and keep that setting on the node", k.Generation), ErrNoWrappingKeys)
		}
	}
	return nil
}

// RecoverKeys imports every master key generation that the HSM does not have yet, and loads the keys.
func (m *Manager) RecoverKeys(ctx context.Context, c *entity.Custodians, recoveryKey RecoveryKeyFunc) error {
	if m.token.Profile().Wraps() {
		if err := checkRecoverable(c); err != nil {
			return err
		}
	}
	if m.token.CanReceiveKeys() != nil {
		for i := range c.Keys { // reject an HSM with other keys before any share is entered
			k := &c.Keys[i]
			if _, err := m.token.HoldsGeneration(ctx, k.Generation, hsm.KCVs(k.Transfer.Check)); err != nil {
				return fmt.Errorf("HSM: %w", err)
			}
		}
	}
	if err := m.recoverFirst(ctx, c, recoveryKey); err != nil {
		return err
	}
	for i := range c.Keys {
		k := &c.Keys[i]
		if k.Generation == 1 {
			continue
		}
		proof, err := derive.CustodianProof(ctx, m.token, k.Generation, c.ProofInput(k)...)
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
		if err := m.token.Recover(ctx, k.Generation, ToTransfer(&k.Transfer), recoveryKey); err != nil {
			return err
		}
	}
	return m.Sync()
}

// recoverFirst recovers generation 1. If the HSM lacked it, the original cluster cannot be using this HSM, which is
// noted for the restore that follows.
func (m *Manager) recoverFirst(ctx context.Context, c *entity.Custodians, recoveryKey RecoveryKeyFunc) error {
	lacked := false
	err := m.token.Recover(ctx, 1, ToTransfer(c.Wrapped(1)), func() (*rsa.PrivateKey, error) {
		lacked = true
		return recoveryKey()
	})
	if err != nil || !lacked {
		return err
	}

	return m.dir.NoteRecoveredHSM(m.token.NodeSigner().Public())
}

// AfterTrial returns a RecoveryKeyFunc that first tests whether an HSM without key transfer can import the backup's
// keys, so that custodians do not enter their shares in vain.
func (m *Manager) AfterTrial(ctx context.Context, c *entity.Custodians, recoveryKey RecoveryKeyFunc) RecoveryKeyFunc {
	if m.token.CanReceiveKeys() == nil {
		return recoveryKey
	}
	return sync.OnceValues(func() (*rsa.PrivateKey, error) {
		keyPairs := !m.token.Profile().Wraps() && !c.Wrapped(1).MasterOnly() // at least the CA key is wrapped
		if err := m.token.TryMigration(ctx, keyPairs); err != nil {
			return nil, fmt.Errorf("cannot recover into this HSM; run 'cryptoserved hsm probe --config FILE' to find an HSM that "+
				"supports migration: %w", err)
		}
		return recoveryKey()
	})
}
