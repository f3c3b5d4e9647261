package hsmops

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

const (
	// pinChangeFile is the journal of a PIN change, in the data directory. It exists for as long as it is unknown
	// whether the HSM has the old PIN or the new one.
	pinChangeFile = datadir.PINChangeFile
	// newPINSuffix is appended to the PIN file's name to store the new PIN until the change is committed.
	newPINSuffix = ".new"
	resumeAdvice = "stop the node and repeat the same 'cryptoserved hsm change-pin' command as root"
)

// pinJournal records the progress of a PIN change. It contains file names, never a PIN.
type pinJournal struct {
	File    string   `json:"file"`    // path of the configured PIN file, which holds the old PIN
	Tried   []string `json:"tried"`   // files whose PIN may have been tried
	Refused []string `json:"refused"` // files whose PIN the HSM rejected
}

// PINToChange resolves an interrupted change, and returns the PIN that the next change starts with. It fails if the
// configured file cannot take the new PIN, or may be outdated.
func (m *Manager) PINToChange() (sensitive.Bytes, error) {
	if m.cfg.PINFile == "" && m.cfg.PINPath() != "" {
		return sensitive.Bytes{}, errors.New("the PIN is a read-only systemd credential; name its source, for example " +
			"with --pin-file /etc/credstore/cryptoserve.token.pin")
	}
	_, err := m.FinishPINChange()
	if err == nil && m.cfg.PINFile != m.dir.Path(datadir.PINCopyFile) {
		err = RejectPINChange(m.dir)
	}
	if err != nil {
		return sensitive.Bytes{}, err
	}
	return m.cfg.ReadPIN()
}

// ChangePIN changes the HSM's user PIN from "before" to "after" and writes the new PIN to the given file. If the file
// is a symbolic link, its target is updated. The HSM must not be open.
func (m *Manager) ChangePIN(file string, before, after sensitive.Bytes) error {
	file, err := filepath.EvalSymlinks(file)
	if err != nil {
		return err
	}
	if err := writeNewPIN(file, after); err != nil {
		return fmt.Errorf("the PIN was not changed because the new PIN could not be saved: %w; if another system "+
			"manages %s, change the PIN with the HSM vendor's tool and update the file through that system",
			host.WithAdvice(err, filepath.Dir(file)), file)
	}
	c, store, err := m.cfg.ClientConfig()
	if err != nil {
		return err
	}
	c.PIN, c.Log, c.AfterLogin = before, m.log.With("part", "hsm"), m.afterLogin(c.Module, store)
	change := &pinJournal{File: file}
	err = hsm.ChangePIN(c, after, func() error { return m.writePINJournal(change) })
	if errors.Is(err, hsm.ErrPINKept) {
		return errors.Join(err, m.commitPIN(change, file))
	}
	if err != nil {
		return fmt.Errorf("the HSM PIN may or may not have changed; rerun the command: %w", err)
	}
	if _, err = m.FinishPINChange(); errors.Is(err, hsm.ErrPINUnverified) { // the HSM has confirmed the change
		return m.commitPIN(change, file+newPINSuffix)
	}
	return err
}

// writeNewPIN writes pin next to file, with the same owner, group and mode.
func writeNewPIN(file string, pin sensitive.Bytes) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	f, err := atomicfile.New(file+newPINSuffix, atomicfile.Options{})
	if err != nil {
		return err
	}
	defer f.Discard()
	line := append(slices.Clone(pin.Reveal()), '\n')
	defer clear(line)
	if _, err := f.Write(line); err != nil {
		return err
	}
	// The service account may own a file whose group it cannot assign. The new file then keeps mode 0600.
	if err := f.CopyOwnerAndMode(info); err != nil && host.OwnerOf(file) != os.Geteuid() {
		return err
	}
	return f.Commit()
}

// currentPIN returns the HSM's PIN, first resolving any interrupted PIN change.
func (m *Manager) currentPIN() (sensitive.Bytes, error) {
	if m.changeSuperseded() { // trying its PINs would use up login attempts
		return m.readPIN()
	}
	file, err := m.FinishPINChange()
	switch {
	case file == "" && err != nil:
		return sensitive.Bytes{}, err
	case file == "":
		return m.readPIN()
	case err != nil: // file has the correct PIN but was not renamed
		m.log.Error("failed to complete interrupted PIN change", "error", err)
	}
	return host.ReadPIN(file)
}

// rereadPIN is the callback for hsm.Config.ReadPIN. It fails while a PIN change is incomplete, because the configured
// file may then hold the old PIN.
func (m *Manager) rereadPIN() (sensitive.Bytes, error) {
	if pending, err := host.Exists(m.dir.Path(pinChangeFile)); err != nil || pending && !m.changeSuperseded() {
		return sensitive.Bytes{}, errors.Join(errors.New("a PIN change is incomplete; restart the node"), err)
	}
	return m.readPIN()
}

// pinReplaced reports whether root has written another PIN to the configured file since a change copied it.
func (m *Manager) pinReplaced() (bool, error) {
	base, err := host.ReadPIN(m.dir.Path(datadir.PINBaseFile))
	if err != nil {
		return false, err
	}
	defer base.Destroy()
	pin, err := m.cfg.ReadPIN()
	defer pin.Destroy()
	return err == nil && !bytes.Equal(base.Reveal(), pin.Reveal()), err
}

// changeSuperseded reports whether the journal belongs to a change of the copy whose original has a newer PIN.
func (m *Manager) changeSuperseded() bool {
	var change pinJournal
	raw, err := os.ReadFile(m.dir.Path(pinChangeFile))
	if err != nil || json.Unmarshal(raw, &change) != nil || filepath.Base(change.File) != datadir.PINCopyFile {
		return false
	}
	replaced, _ := m.pinReplaced() // in doubt, the journal decides
	return replaced && m.cfg.PINFile != m.dir.Path(datadir.PINCopyFile)
}

// readPIN reads the configured PIN, unless a change of that PIN was interrupted before root had updated its file.
func (m *Manager) readPIN() (sensitive.Bytes, error) {
	newer := m.dir.Path(datadir.PINCopyFile)
	pin, err := m.cfg.ReadPIN()
	if there, _ := host.Exists(newer); err != nil || !there {
		return pin, err
	}
	replaced, err := m.pinReplaced()
	if replaced {
		m.log.Warn("ignoring the PIN of an interrupted change: the configured PIN is newer", "file", newer)
		return pin, nil
	}
	pin.Destroy()
	if err != nil {
		return sensitive.Bytes{}, fmt.Errorf("a PIN change was interrupted: %w; write the valid PIN to the PIN file, "+
			"then delete %s", err, newer)
	}
	m.log.Error("using the PIN of an interrupted change; "+resumeAdvice, "file", newer)
	return host.ReadPIN(newer)
}

// FinishPINChange resolves an interrupted PIN change by testing whether the HSM accepts the old or the new PIN. It
// returns the file that holds the valid PIN, or "" if no change was in progress.
//
// A rejected PIN is never retried. A PIN whose earlier login attempt has an unknown outcome is retried only after the
// other PIN has been rejected.
func (m *Manager) FinishPINChange() (file string, err error) {
	raw, err := os.ReadFile(m.dir.Path(pinChangeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	change := new(pinJournal)
	if err := json.Unmarshal(raw, change); err != nil {
		return "", fmt.Errorf("%s is corrupt: %w", pinChangeFile, err)
	}
	next := change.File + newPINSuffix
	if there, err := host.Exists(next); err != nil {
		return "", err
	} else if !there { // the new PIN file has already replaced the old one
		return change.File, m.commitPIN(change, change.File)
	}
	for _, try := range [][2]string{{next, change.File}, {change.File, next}, {next, change.File}} {
		file, other := try[0], try[1]
		if slices.Contains(change.Refused, file) ||
			slices.Contains(change.Tried, file) && !slices.Contains(change.Refused, other) {
			continue
		}
		err := m.tryPIN(change, file)
		if err == nil {
			if err := m.commitPIN(change, file); err != nil {
				return file, err
			}
			return change.File, nil
		}
		if !errors.Is(err, hsm.ErrPIN) {
			return "", err
		}
	}
	return "", fmt.Errorf("%w: a PIN change was interrupted, and the HSM accepts neither the PIN in %s nor the "+
		"one in %s; determine the correct PIN with the vendor's tool, write it to the first file, and delete "+
		"the second file and %s", hsm.ErrPIN, change.File, next,
		m.dir.Path(pinChangeFile))
}

// tryPIN logs in with the PIN in file. It journals the attempt beforehand and a rejection afterward.
func (m *Manager) tryPIN(change *pinJournal, file string) error {
	c, store, err := m.cfg.ClientConfig()
	if err != nil {
		return err
	}
	if c.PIN, err = host.ReadPIN(file); err != nil {
		return err
	}
	defer c.PIN.Destroy()
	c.Log, c.AfterLogin = m.log.With("part", "hsm"), m.afterLogin(c.Module, store)
	before := change.Tried
	change.Tried = append(slices.Clip(before), file)
	if err := m.writePINJournal(change); err != nil {
		return err
	}
	err = hsm.CheckPIN(c)
	switch {
	case errors.Is(err, hsm.ErrPIN):
		change.Refused = append(change.Refused, file)
	case err != nil:
		change.Tried = before // the HSM was unavailable, so the attempt does not count
	default:
		return nil
	}
	return errors.Join(err, m.writePINJournal(change))
}

func (m *Manager) writePINJournal(change *pinJournal) error {
	raw, err := json.Marshal(change)
	if err != nil {
		return err
	}
	return atomicfile.Replace(m.dir.Path(pinChangeFile), raw)
}

// commitPIN completes a PIN change. The "valid" argument names the file that holds the PIN accepted by the HSM.
// commitPIN makes that file the configured PIN file, then removes the other PIN file and the journal.
func (m *Manager) commitPIN(change *pinJournal, valid string) error {
	var err error
	if valid == change.File {
		if err = os.Remove(change.File + newPINSuffix); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	} else {
		err = os.Rename(valid, change.File)
	}
	if err == nil {
		err = atomicfile.SyncDir(filepath.Dir(change.File))
	}
	if err != nil {
		return fmt.Errorf("cannot save the HSM PIN: %w",
			host.WithAdvice(err, filepath.Dir(change.File)))
	}
	if err := os.Remove(m.dir.Path(pinChangeFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncDir(string(m.dir))
}

// RejectPINChange fails if a PIN change is unfinished, because a login with the configured PIN could then use up one of
// the HSM's attempts. It ignores an unreadable data directory, because any user may probe an HSM.
func RejectPINChange(dir datadir.Dir) error {
	for _, name := range []string{pinChangeFile, datadir.PINCopyFile} {
		if there, _ := host.Exists(dir.Path(name)); there {
			return fmt.Errorf("a PIN change is unfinished (%s exists); %s", dir.Path(name), resumeAdvice)
		}
	}
	return nil
}
