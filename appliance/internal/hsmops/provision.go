package hsmops

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// Provision opens the HSM during initial setup and generates the cluster's keys. If Identity.TokenAdopted is set, it
// loads the keys that the HSM already holds instead.
//
// custodians is the key ceremony of the new cluster, or nil. If the HSM lacks trusted wrapping, Provision wraps the keys
// for the custodians while it generates them, and stores that copy in custodians.Keys.
func (m *Manager) Provision(ctx context.Context, custodians *entity.Custodians) error {
	if m.identity.TokenAdopted {
		if err := m.Open(ctx, sensitive.Bytes{}); err != nil {
			return err
		}
		if err := m.token.Load(ctx); err != nil {
			return fmt.Errorf("cannot adopt the PKCS#11 token, which was left unchanged: %w", err)
		}
		return nil
	}
	if m.cfg.External() {
		return m.provisionExternal(ctx, custodians)
	}
	if err := m.createSoftHSM(); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	if err := m.Open(ctx, sensitive.Bytes{}); err != nil {
		return err
	}
	var err error
	if custodians != nil && m.needsEscrow() {
		err = m.provisionForCustodians(ctx, custodians)
	} else {
		err = m.token.Provision(ctx)
	}
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return m.syncSoftHSM()
}

// provisionExternal generates the keys in an HSM that the operator has initialized. It reuses any keys left by an
// interrupted setup, because those keys have not encrypted any user data.
func (m *Manager) provisionExternal(ctx context.Context, custodians *entity.Custodians) error {
	if err := m.Open(ctx, sensitive.Bytes{}); err != nil {
		return err
	}
	if custodians != nil && m.needsEscrow() {
		if err := m.provisionForCustodians(ctx, custodians); err != nil {
			return fmt.Errorf("HSM: %w", err)
		}
		return nil
	}
	there, err := m.token.Provisioned(ctx)
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	serial, err := m.token.Serial(ctx)
	if err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	if there && m.identity.TokenEmpty && (m.identity.EmptyToken == "" || m.identity.EmptyToken == serial) {
		creator, err := m.token.Creator(ctx, 1)
		if err != nil {
			return fmt.Errorf("HSM: %w", err)
		}
		if creator != keys.OtherCluster { // another cluster's keys are rejected by Provision below
			return m.token.Load(ctx)
		}
	}
	if there && m.identity.KeysOf != "" {
		own, err := m.token.ProvisionedBy(ctx, m.identity.KeysOf)
		if err != nil {
			return fmt.Errorf("HSM: %w", err)
		}
		if own {
			return m.token.Load(ctx)
		}
	}
	if !there {
		if err := m.recordEmpty(serial); err != nil {
			return err
		}
	}
	if err := m.token.Provision(ctx); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

// recordEmpty records that the HSM with this serial number had no keys, so that a retry can recognize the keys that this
// setup attempt is about to create.
func (m *Manager) recordEmpty(serial string) error {
	ownAttempts.Store(m.identity.ClusterID, true)
	m.identity.TokenEmpty, m.identity.EmptyToken = true, serial
	return m.dir.WriteUnfinished(m.identity)
}

// createSoftHSM creates a SoftHSM2 token. It uses existing PIN files and creates any missing ones with random PINs.
func (m *Manager) createSoftHSM() error {
	c := m.cfg
	if err := c.CheckNewToken(); err != nil {
		return err
	}
	store, err := softhsm.Create(c.SoftHSMDir)
	if err != nil {
		return err
	}
	pin, err := readOrCreatePIN(c.PINPath())
	if err != nil {
		return err
	}
	defer pin.Destroy()
	soPIN, err := readOrCreatePIN(c.NewSOPINPath())
	if err != nil {
		return err
	}
	defer soPIN.Destroy()
	module, _, err := c.Library()
	if err != nil {
		return err
	}
	return hsm.InitTokenWith(hsm.Config{Module: module, Env: store.Env(), TokenLabel: c.TokenLabel, PIN: pin}, soPIN)
}

// readOrCreatePIN returns the PIN in path, after generating one if the file does not exist.
func readOrCreatePIN(path string) (sensitive.Bytes, error) {
	there, err := host.Exists(path)
	if err == nil && !there {
		pin := newPIN()
		defer pin.Destroy()
		if err = atomicfile.MkdirAll(filepath.Dir(path), 0o700); err == nil {
			err = atomicfile.Create(path, pin.Reveal())
		}
	}
	if err != nil {
		return sensitive.Bytes{}, err
	}
	return host.ReadPIN(path)
}

// OpenOrCreate opens the HSM, first creating a SoftHSM2 token if NeedsNewToken reports that one is needed. It calls
// setCreating to persist whether token creation is in progress. After a restart, the caller passes the last persisted
// value in the "interrupted" argument.
func (m *Manager) OpenOrCreate(ctx context.Context, interrupted bool, setCreating func(bool) error) error {
	create, err := m.cfg.NeedsNewToken(interrupted)
	if err != nil {
		return err
	}
	if !create {
		if interrupted {
			if err := setCreating(false); err != nil {
				return err
			}
		}
		return m.Open(ctx, sensitive.Bytes{})
	}
	if err := softhsm.Remove(m.cfg.SoftHSMDir); err != nil {
		return err
	}
	if err := setCreating(true); err != nil {
		return err
	}
	if err := m.createSoftHSM(); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	if err := m.Open(ctx, sensitive.Bytes{}); err != nil {
		return err
	}
	if err := m.syncSoftHSM(); err != nil {
		return err
	}
	return setCreating(false)
}

// Sync makes a SoftHSM2 token durable.
func (m *Manager) Sync() error {
	if !m.cfg.External() {
		return m.syncSoftHSM()
	}
	if module, _, err := m.cfg.Library(); err != nil || !softhsm.IsModule(module) {
		return err
	}
	return softhsm.SyncShared()
}

// syncSoftHSM flushes a new SoftHSM2 token to disk. Call it before writing any file or record that states that the
// token exists.
func (m *Manager) syncSoftHSM() error {
	store, err := softhsm.Open(m.cfg.SoftHSMDir)
	if err != nil {
		return err
	}
	return errors.Join(store.Sync(), atomicfile.SyncDir(string(m.dir)))
}

func newPIN() sensitive.Bytes {
	var b [16]byte
	rand.Read(b[:])
	return sensitive.New([]byte(hex.EncodeToString(b[:])))
}
