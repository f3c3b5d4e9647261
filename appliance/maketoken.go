package appliance

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/secret"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// firstToken opens the token of a first run with its keys: new ones, or those of the token that it adopts.
func (n *node) firstToken(ctx context.Context) error {
	if n.identity.TokenAdopted {
		if err := n.openToken(ctx); err != nil {
			return err
		}
		if err := n.hsm.Load(ctx); err != nil {
			return fmt.Errorf("the token cannot be adopted as it is; nothing in it was changed: %w", err)
		}
		return nil
	}
	if n.cfg.HSM.External() {
		return n.firstKeys(ctx)
	}
	if err := n.makeToken(); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if err := n.openToken(ctx); err != nil {
		return err
	}
	if err := n.hsm.Provision(ctx); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	return n.syncToken()
}

// firstKeys makes the keys in a token that somebody has made ready. Those that a first run had made before it was cut off are used:
// they have protected nothing yet.
func (n *node) firstKeys(ctx context.Context) error {
	if err := n.openToken(ctx); err != nil {
		return err
	}
	there, err := n.hsm.Provisioned(ctx)
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	serial, err := n.hsm.Serial(ctx)
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if there && n.identity.TokenEmpty && (n.identity.EmptyToken == "" || n.identity.EmptyToken == serial) {
		creator, err := n.hsm.Creator(ctx, 1)
		if err != nil {
			return fmt.Errorf("token: %w", err)
		}
		if creator != keys.OtherCluster { // otherwise Provision rejects the HSM
			return n.hsm.Load(ctx)
		}
	}
	if there && n.identity.KeysOf != "" {
		own, err := n.hsm.ProvisionedBy(ctx, n.identity.KeysOf)
		if err != nil {
			return fmt.Errorf("token: %w", err)
		}
		if own {
			return n.hsm.Load(ctx)
		}
	}
	if !there {
		n.identity.TokenEmpty, n.identity.EmptyToken = true, serial
		if err := n.cfg.Dir().WriteUnfinished(n.identity); err != nil {
			return err
		}
	}
	if err := n.hsm.Provision(ctx); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	return nil
}

// makeToken creates a SoftHSM2 token. It uses the PIN files that exist and writes random PINs to those that don't.
func (n *node) makeToken() error {
	c := n.cfg.HSM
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
func readOrCreatePIN(path string) (secret.Bytes, error) {
	there, err := host.Exists(path)
	if err == nil && !there {
		pin := newPIN()
		defer pin.Destroy()
		if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
			err = atomicfile.Create(path, pin.Reveal())
		}
	}
	if err != nil {
		return secret.Bytes{}, err
	}
	return host.ReadPIN(path)
}

// openOrMakeToken opens the HSM, creating a SoftHSM2 token first if NeedsNewToken says so. making persists whether a
// token is being created; its last value is passed as interrupted.
func (n *node) openOrMakeToken(ctx context.Context, interrupted bool, making func(bool) error) error {
	create, err := n.cfg.HSM.NeedsNewToken(interrupted)
	if err != nil {
		return err
	}
	if !create {
		if interrupted {
			if err := making(false); err != nil {
				return err
			}
		}
		return n.openToken(ctx)
	}
	if err := softhsm.Remove(n.cfg.HSM.SoftHSMDir); err != nil {
		return err
	}
	if err := making(true); err != nil {
		return err
	}
	if err := n.makeToken(); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if err := n.openToken(ctx); err != nil {
		return err
	}
	if err := n.syncToken(); err != nil {
		return err
	}
	return making(false)
}

// syncTokenFiles makes a SoftHSM2 token durable.
func (n *node) syncTokenFiles() error {
	if !n.cfg.HSM.External() {
		return n.syncToken()
	}
	if module, _, err := n.cfg.HSM.Library(); err != nil || !softhsm.IsModule(module) {
		return err
	}
	return softhsm.SyncShared()
}

// syncToken makes the new token durable, before anything says that it is there.
func (n *node) syncToken() error {
	store, err := softhsm.Open(n.cfg.HSM.SoftHSMDir)
	if err != nil {
		return err
	}
	return errors.Join(store.Sync(), atomicfile.SyncDir(n.cfg.DataDir))
}

func newPIN() secret.Bytes {
	var b [16]byte
	rand.Read(b[:])
	return secret.New([]byte(hex.EncodeToString(b[:])))
}
