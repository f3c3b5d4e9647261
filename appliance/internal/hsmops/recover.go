package hsmops

import (
	"context"
	"crypto/hmac"
	"crypto/rsa"
	"errors"
	"fmt"
	"os"
	"sync"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

// ErrNoWrappingKeys means that a backup from a derive-only HSM was to be recovered into an HSM with a full profile.
var ErrNoWrappingKeys = errors.New("the backup has no wrapping keys")

// RecoveryKeyFunc returns the recovery key, prompting for the shares on its first call.
type RecoveryKeyFunc func() (*rsa.PrivateKey, error)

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
		return os.Remove(mark)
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
	first, later := m.receiveFirst, m.receiveLater
	if m.token.CanReceiveKeys() != nil {
		first, later = m.importFirst, m.importGeneration
		for i := range c.Keys { // reject an HSM with other keys before any share is entered
			k := &c.Keys[i]
			if _, err := m.token.HoldsGeneration(ctx, k.Generation, hsm.KCVs(k.Transfer.Check)); err != nil {
				return fmt.Errorf("HSM: %w", err)
			}
		}
	}
	if err := first(ctx, c.Wrapped(1), recoveryKey); err != nil {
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
		if err := later(ctx, k.Generation, &k.Transfer, recoveryKey); err != nil {
			return err
		}
	}
	return m.Sync()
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

// receiveFirst recovers generation 1 into an HSM that supports key transfer, in the same way as a join.
func (m *Manager) receiveFirst(ctx context.Context, wrapped *entity.KeyTransfer, recoveryKey RecoveryKeyFunc) error {
	there, err := m.token.Provisioned(ctx)
	if errors.Is(err, hsm.ErrNotProvisioned) { // the HSM of a node that joined with shared or preloaded keys
		there, err = true, m.token.AdoptKeys(ctx, hsm.KCVs(wrapped.Check))
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	transfer := ToTransfer(wrapped)
	if !there {
		if transfer, err = rewrap(ctx, wrapped, recoveryKey, m.token.PrepareJoin); err != nil {
			return err
		}
	}
	if err := m.token.ReceiveKeys(ctx, transfer); err != nil { // if the HSM already has the keys, this only verifies them
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

func (m *Manager) receiveLater(ctx context.Context, generation uint32, wrapped *entity.KeyTransfer,
	recoveryKey RecoveryKeyFunc) error {
	transfer, err := rewrap(ctx, wrapped, recoveryKey, m.token.PrepareGeneration)
	if err != nil {
		return err
	}
	if err := m.token.ReceiveGeneration(ctx, generation, transfer); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

// rewrap wraps the keys of one generation under the key pair that prepare generates in the HSM.
func rewrap(ctx context.Context, wrapped *entity.KeyTransfer, recoveryKey RecoveryKeyFunc,
	prepare func(context.Context) (hsm.JoinKeys, error)) (hsm.Transfer, error) {
	key, err := recoveryKey()
	if err != nil {
		return hsm.Transfer{}, err
	}
	keys, err := prepare(ctx)
	if err != nil {
		return hsm.Transfer{}, fmt.Errorf("the HSM cannot import the keys: %w", err)
	}
	t := ToTransfer(wrapped)
	return t.Rewrap(key, &keys)
}

// importFirst recovers generation 1 into an HSM without key transfer, and generates a node key if there is none.
func (m *Manager) importFirst(ctx context.Context, wrapped *entity.KeyTransfer, recoveryKey RecoveryKeyFunc) error {
	if err := m.importGeneration(ctx, 1, wrapped, recoveryKey); err != nil {
		return err
	}
	want := m.token.ExpectedKCVs(hsm.KCVs(wrapped.Check))
	err := m.token.Load(ctx)
	if err == nil || errors.Is(err, hsm.ErrNotProvisioned) {
		err = m.token.AdoptKeys(ctx, want) // after a successful Load, this only compares the check values
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

func (m *Manager) importGeneration(ctx context.Context, generation uint32, wrapped *entity.KeyTransfer,
	recoveryKey RecoveryKeyFunc) error {
	transfer := ToTransfer(wrapped)
	held, err := m.token.HoldsGeneration(ctx, generation, transfer.KeyCheckValues)
	if err == nil && !held {
		var key *rsa.PrivateKey
		if key, err = recoveryKey(); err != nil {
			return err
		}
		err = m.token.ImportGeneration(ctx, generation, &transfer, key)
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}
