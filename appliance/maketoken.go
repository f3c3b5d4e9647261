package appliance

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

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
		if err := n.token.Load(ctx); err != nil {
			return fmt.Errorf("the token cannot be adopted as it is; nothing in it was changed: %w", err)
		}
		return nil
	}
	if n.config.HSM.ownToken() {
		return n.firstKeys(ctx)
	}
	if err := n.makeToken(); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if err := n.openToken(ctx); err != nil {
		return err
	}
	if err := n.token.Provision(ctx); err != nil {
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
	there, err := n.token.Provisioned(ctx)
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	serial, err := n.token.Serial(ctx)
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if there && n.identity.TokenEmpty && (n.identity.EmptyToken == "" || n.identity.EmptyToken == serial) {
		creator, err := n.token.Creator(ctx, 1)
		if err != nil {
			return fmt.Errorf("token: %w", err)
		}
		if creator != keys.OtherCluster { // otherwise Provision rejects the HSM
			return n.token.Load(ctx)
		}
	}
	if there && n.identity.KeysOf != "" {
		own, err := n.token.ProvisionedBy(ctx, n.identity.KeysOf)
		if err != nil {
			return fmt.Errorf("token: %w", err)
		}
		if own {
			return n.token.Load(ctx)
		}
	}
	if !there {
		n.identity.TokenEmpty, n.identity.EmptyToken = true, serial
		if err := n.identity.write(n.config.DataDir, unfinishedFile); err != nil {
			return err
		}
	}
	if err := n.token.Provision(ctx); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	return nil
}

// makeToken creates a SoftHSM2 token. It uses the PIN files that exist and writes random PINs to those that don't.
func (n *node) makeToken() error {
	c := n.config.HSM
	if err := c.checkNewToken(); err != nil {
		return err
	}
	store, err := softhsm.Create(c.SoftHSMDir)
	if err != nil {
		return err
	}
	pin, err := readOrCreatePIN(c.pinFile())
	if err != nil {
		return err
	}
	defer pin.Destroy()
	soPIN, err := readOrCreatePIN(c.newSOPINFile())
	if err != nil {
		return err
	}
	defer soPIN.Destroy()
	module, _, err := c.module()
	if err != nil {
		return err
	}
	return hsm.InitTokenWith(hsm.Config{Module: module, Env: store.Env(), TokenLabel: c.TokenLabel, PIN: pin}, soPIN)
}

// newSOPINFile returns the file for the SO PIN of a SoftHSM2 token that the node creates.
func (c *HSMConfig) newSOPINFile() string { return cmp.Or(c.soPINFile(), soPINFile(c.pinFile())) }

// checkNewToken reports what would make makeToken fail. It changes nothing.
func (c *HSMConfig) checkNewToken() error {
	if c.Module == "" {
		if _, err := softhsm.Library(); err != nil {
			return err
		}
	}
	return errors.Join(canWrite(c.SoftHSMDir), checkPINFile(c.pinFile()), checkPINFile(c.newSOPINFile()))
}

// checkPINFile verifies that path holds a PIN that SoftHSM2 accepts, or can be created.
func checkPINFile(path string) error {
	const shortest, longest = 4, 255
	if there, _ := exists(path); !there {
		return canWrite(filepath.Dir(path))
	}
	pin, err := readPIN(path)
	if err != nil {
		return fmt.Errorf("%w; existing PIN files are never overwritten, so fix %s or move it away", err, path)
	}
	defer pin.Destroy()
	if pin.Len() < shortest || pin.Len() > longest {
		return fmt.Errorf("the PIN in %s must have %d to %d characters: fix the file or move it away",
			path, shortest, longest)
	}
	return nil
}

// readOrCreatePIN returns the PIN in path, after generating one if the file does not exist.
func readOrCreatePIN(path string) (secret.Bytes, error) {
	there, err := exists(path)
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
	return readPIN(path)
}

// needsNewToken reports whether the SoftHSM2 token has yet to be created. interrupted means that an earlier attempt
// started to create it. Such a token has no keys, so one with keys is a copy that the operator has put there since.
func (c *HSMConfig) needsNewToken(interrupted bool) (bool, error) {
	if c.ownToken() {
		return false, nil
	}
	inUse := holds
	if interrupted {
		inUse = softhsm.HasObjects
	}
	used, err := inUse(c.SoftHSMDir)
	return !used, err
}

// openOrMakeToken opens the HSM, creating a SoftHSM2 token first if needsNewToken says so. making persists whether a
// token is being created; its last value is passed as interrupted.
func (n *node) openOrMakeToken(ctx context.Context, interrupted bool, making func(bool) error) error {
	create, err := n.config.HSM.needsNewToken(interrupted)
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
	if err := softhsm.Remove(n.config.HSM.SoftHSMDir); err != nil {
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
	if !n.config.HSM.ownToken() {
		return n.syncToken()
	}
	if module, _, err := n.config.HSM.module(); err != nil || !softhsm.IsModule(module) {
		return err
	}
	return softhsm.SyncShared()
}

// syncToken makes the new token durable, before anything says that it is there.
func (n *node) syncToken() error {
	store, err := softhsm.Open(n.config.HSM.SoftHSMDir)
	if err != nil {
		return err
	}
	return errors.Join(store.Sync(), atomicfile.SyncDir(n.config.DataDir))
}

// madeFiles are the files and folders that makeToken makes, none where somebody has made the token ready.
func (c *HSMConfig) madeFiles() []string {
	if c.ownToken() {
		return nil
	}
	return []string{c.SoftHSMDir, c.PINFile, cmp.Or(c.SOPINFile, soPINFile(c.PINFile))}
}

func soPINFile(pinFile string) string {
	return filepath.Join(filepath.Dir(pinFile), "token.so-pin")
}

func newPIN() secret.Bytes {
	var b [16]byte
	rand.Read(b[:])
	return secret.New([]byte(hex.EncodeToString(b[:])))
}
