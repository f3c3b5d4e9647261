package appliance

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/secret"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

const (
	// pinChangeFile is there while nobody knows which of two PINs the token has. It is below DataDir.
	pinChangeFile = "pin-change.json"
	// nextPIN is what the file with the new PIN is called until it takes the place of the former one.
	nextPIN = ".new"
)

// pinChange says what is known of a change that was cut off. It names files, and has no PIN.
type pinChange struct {
	File    string   `json:"file"`    // with the former PIN; the new one is beside it
	Tried   []string `json:"tried"`   // files whose PIN was tried, or was about to be
	Refused []string `json:"refused"` // and that the token refused
}

// ChangePIN gives the token of a node, which must be stopped, the PIN in a file, and puts it in the place of the former one, which is in
// another file. Cut off anywhere, the same call goes on, and so does a start of the node. No wrong PIN is tried twice.
func ChangePIN(cfg Config, former, next string, out io.Writer, log *slog.Logger) (err error) {
	if former != "" {
		cfg.HSM.PINFile = former
	}
	n := &node{cfg: cfg, log: log}
	defer func() { err = errors.Join(err, n.Close()) }()
	if n.identity, err = cfg.Dir().ReadIdentity(); err != nil {
		return fmt.Errorf("%s: %w", cfg.DataDir, err)
	}
	if err := n.lock(); err != nil {
		return err
	}
	if _, err := n.finishPINChange(); err != nil {
		return err
	}
	before, err := cfg.HSM.ReadPIN()
	if err != nil {
		return err
	}
	defer before.Destroy()
	after, err := host.ReadSecret(next, "new PIN")
	if err != nil {
		return err
	}
	defer after.Destroy()
	file := cfg.HSM.PINPath()
	if !bytes.Equal(before.Reveal(), after.Reveal()) {
		if err := n.openAudit(); err != nil {
			return err
		}
		err := n.changePIN(file, before, after)
		if err = errors.Join(err, n.note(rights.ChangePIN, onMachine(), err)); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintf(out, "the token has the new PIN, and %s holds it: remove %s, and start the node\n", file, next)
	return err
}

func (n *node) changePIN(file string, before, after secret.Bytes) error {
	if err := writeBeside(file, after); err != nil {
		return fmt.Errorf("nothing was changed, for the new PIN could not be stored: %w", host.WithAdvice(err, filepath.Dir(file)))
	}
	c, store, err := n.cfg.HSM.ClientConfig()
	if err != nil {
		return err
	}
	c.PIN, c.Log, c.AfterLogin = before, n.log.With("part", "hsm"), n.keepToken(c.Module, store)
	change := &pinChange{File: file}
	err = hsm.ChangePIN(c, after, func() error { return n.writePINChange(change) })
	if errors.Is(err, hsm.ErrPINKept) {
		return errors.Join(err, n.keepPIN(change, file))
	}
	if err != nil {
		return fmt.Errorf("it is not known whether the token has the new PIN: run the same command again: %w", err)
	}
	_, err = n.finishPINChange()
	return err
}

// writeBeside writes a PIN into a file beside another one, for the same user.
func writeBeside(file string, pin secret.Bytes) error {
	path := file + nextPIN
	if err := atomicfile.Replace(path, append(slices.Clone(pin.Reveal()), '\n')); err != nil {
		return err
	}
	if owner := host.OwnerOf(file); owner != os.Geteuid() {
		return os.Chown(path, owner, -1)
	}
	return nil
}

// ownPIN reads the PIN that the node has, also after a change that was cut off.
func (n *node) ownPIN() (secret.Bytes, error) {
	file, err := n.finishPINChange()
	switch {
	case file == "" && err != nil:
		return secret.Bytes{}, err
	case file == "":
		return n.cfg.HSM.ReadPIN()
	case err != nil: // the right PIN is there, in another place
		n.log.Error("a change of the PIN was cut off and is not finished", "error", err)
	}
	return host.ReadPIN(file)
}

// finishPINChange ends a change that was cut off: it finds out which PIN the token has, tries each at most once unless it must be the right one,
// and keeps that. It returns the file that has it, empty if no change was begun.
func (n *node) finishPINChange() (file string, err error) {
	raw, err := os.ReadFile(n.cfg.Dir().Path(pinChangeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	change := new(pinChange)
	if err := json.Unmarshal(raw, change); err != nil {
		return "", fmt.Errorf("%s is damaged: %w", pinChangeFile, err)
	}
	next := change.File + nextPIN
	if there, err := host.Exists(next); err != nil {
		return "", err
	} else if !there { // it has taken its place
		return change.File, n.keepPIN(change, change.File)
	}
	for _, try := range [][2]string{{next, change.File}, {change.File, next}, {next, change.File}} {
		file, other := try[0], try[1]
		if slices.Contains(change.Refused, file) || slices.Contains(change.Tried, file) && !slices.Contains(change.Refused, other) {
			continue
		}
		err := n.tryPIN(change, file)
		if err == nil {
			if err := n.keepPIN(change, file); err != nil {
				return file, err
			}
			return change.File, nil
		}
		if !errors.Is(err, hsm.ErrPIN) {
			return "", err
		}
	}
	return "", fmt.Errorf("%w: a change of the PIN was cut off, and the token takes neither the PIN in %s nor the one in %s: find the right one with the vendor's tool, "+
		"write it into the first, and remove the second and %s", hsm.ErrPIN, change.File, next, n.cfg.Dir().Path(pinChangeFile))
}

// tryPIN logs in with the PIN of a file. That it is tried is written down before, and that it was refused after.
func (n *node) tryPIN(change *pinChange, file string) error {
	c, store, err := n.cfg.HSM.ClientConfig()
	if err != nil {
		return err
	}
	if c.PIN, err = host.ReadPIN(file); err != nil {
		return err
	}
	defer c.PIN.Destroy()
	c.Log, c.AfterLogin = n.log.With("part", "hsm"), n.keepToken(c.Module, store)
	before := change.Tried
	change.Tried = append(slices.Clip(before), file)
	if err := n.writePINChange(change); err != nil {
		return err
	}
	err = hsm.CheckPIN(c)
	switch {
	case errors.Is(err, hsm.ErrPIN):
		change.Refused = append(change.Refused, file)
	case err != nil:
		change.Tried = before // the token did not answer
	default:
		return nil
	}
	return errors.Join(err, n.writePINChange(change))
}

func (n *node) writePINChange(change *pinChange) error {
	raw, err := json.Marshal(change)
	if err != nil {
		return err
	}
	return atomicfile.Replace(n.cfg.Dir().Path(pinChangeFile), raw)
}

// keepPIN has the former file hold the PIN of one of the two, and ends the change.
func (n *node) keepPIN(change *pinChange, right string) error {
	var err error
	if right == change.File {
		if err = os.Remove(change.File + nextPIN); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	} else {
		err = os.Rename(right, change.File)
	}
	if err == nil {
		err = atomicfile.SyncDir(filepath.Dir(change.File))
	}
	if err != nil {
		return fmt.Errorf("the PIN of the token could not be stored: %w", host.WithAdvice(err, filepath.Dir(change.File)))
	}
	if err := os.Remove(n.cfg.Dir().Path(pinChangeFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncDir(n.cfg.DataDir)
}
