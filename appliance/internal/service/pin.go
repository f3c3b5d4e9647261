package service

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	pinCopyFile = datadir.PINCopyFile
	maxPINBytes = 64 << 10
)

// PINCopy lets the service account change a PIN whose file it cannot write. The command updates a copy in the data
// directory, and root writes the result back. Root cannot run the command itself: it would load a PKCS#11 module that
// the service account may have chosen, and create files that the node cannot read.
type PINCopy struct {
	Path, Original string

	data, dir *os.Root // hold Path and Original
	locked    *os.File // Original
	before    []byte   // content of Original
	next      *atomicfile.File
}

// CopyPIN copies a PIN file, or resumes with the copy of an interrupted change. Unless root has named the file on the
// command line, it must belong to the service account or its group, because that account can set hsm.pin_file. CopyPIN
// returns nil if the command must use the file itself. The caller must close any other result.
func (f *Files) CopyPIN(file string, named bool) (*PINCopy, error) {
	file, err := filepath.Abs(file)
	if err == nil {
		file, err = resolve(file)
	}
	if errors.Is(err, errUntrustedLink) || errors.Is(err, fs.ErrNotExist) || strings.HasPrefix(file, f.dataDir+"/") {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	p := &PINCopy{Path: filepath.Join(f.dataDir, pinCopyFile), Original: file}
	info, err := p.open()
	if err == nil && !named && !f.isServiceSecret(info) {
		p.Close()
		return nil, nil
	}
	if err == nil {
		err = p.stage(info, f.uid)
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("the PIN was not changed because %s cannot be updated: %w", file, err)
	}
	return p, nil
}

func (f *Files) isServiceSecret(info fs.FileInfo) bool {
	uid, gid, _ := atomicfile.Owner(info)
	account, err := user.LookupId(strconv.Itoa(f.uid))
	shared := err == nil && account.Gid == strconv.Itoa(gid) && info.Mode()&0o040 != 0
	return info.Mode()&0o007 == 0 && (uid == f.uid || shared)
}

// open opens and locks the original.
func (p *PINCopy) open() (info fs.FileInfo, err error) {
	if p.dir, err = os.OpenRoot(filepath.Dir(p.Original)); err != nil {
		return nil, err
	}
	if p.locked, err = p.dir.OpenFile(filepath.Base(p.Original), os.O_RDONLY|syscall.O_NONBLOCK, 0); err != nil {
		return nil, err
	}
	if err := checkOpened(p.locked, p.Original); err != nil {
		return nil, err
	}
	err = syscall.Flock(int(p.locked.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) // #nosec G115 -- a file descriptor
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errors.New("another PIN change is in progress")
	} else if err != nil {
		return nil, err
	}
	return p.locked.Stat()
}

// stage prepares the replacement of the original, so that a read-only file system fails early, and creates the copy.
func (p *PINCopy) stage(info fs.FileInfo, uid int) (err error) {
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	if p.before, err = io.ReadAll(io.LimitReader(p.locked, maxPINBytes)); err != nil {
		return err
	}
	if p.next, err = atomicfile.New(filepath.Base(p.Original), atomicfile.Options{Root: p.dir}); err != nil {
		return err
	}
	if err := p.next.CopyOwnerAndMode(info); err != nil {
		return err
	}
	if p.data, err = os.OpenRoot(filepath.Dir(p.Path)); err != nil {
		return err
	}
	if _, err := p.data.Lstat(pinCopyFile); !errors.Is(err, fs.ErrNotExist) {
		if err := p.checkResumable(); err != nil { // an existing copy may hold the only valid PIN
			return err
		}
		return p.copyTo(datadir.PINBaseFile, uid)
	}
	if err := p.copyTo(datadir.PINBaseFile, uid); err != nil {
		return err
	}
	return p.copyTo(pinCopyFile, uid)
}

// checkResumable fails if the original has received an unrelated PIN since it was copied. Either PIN may then be valid.
func (p *PINCopy) checkResumable() error {
	for _, name := range []string{datadir.PINBaseFile, pinCopyFile} {
		pin, err := p.read(name)
		same := err == nil && bytes.Equal(bytes.TrimSpace(pin), bytes.TrimSpace(p.before))
		clear(pin)
		if same {
			return nil
		}
	}
	return fmt.Errorf("it does not match the interrupted change that left %s; make sure that it holds the valid PIN, "+
		"then delete pin-change.* in %s", p.Path, p.data.Name())
}

// copyTo writes the content of the original to a file in the data directory.
func (p *PINCopy) copyTo(name string, uid int) error {
	staged, err := atomicfile.New(name, atomicfile.Options{Root: p.data})
	if err != nil {
		return err
	}
	defer staged.Discard()
	_, err = staged.Write(p.before)
	if err = errors.Join(err, staged.Temp().Chown(uid, -1)); err != nil {
		return err
	}
	return staged.Commit()
}

// Finish writes the new PIN to the original if the command succeeded, and deletes the copy. It keeps the copy and
// returns an error if the change is pending, or if a failed command has left a different PIN there.
func (p *PINCopy) Finish(succeeded bool) error {
	_, err := p.data.Lstat(datadir.PINChangeFile)
	pending := !errors.Is(err, fs.ErrNotExist)
	after, err := p.read(pinCopyFile)
	defer clear(after)
	switch {
	case err != nil:
	case pending || !succeeded && !bytes.Equal(after, p.before):
		err = errors.New("the PIN change is incomplete")
	case succeeded:
		if _, err = p.next.Write(after); err == nil {
			err = p.next.Commit()
		}
	}
	if err != nil {
		return fmt.Errorf("%s was not updated: %w; rerun the command before you start the node, which resumes with "+
			"the PIN in %s", p.Original, err, p.Path)
	}
	return errors.Join(p.data.Remove(pinCopyFile), p.data.RemoveAll(datadir.PINBaseFile),
		atomicfile.SyncDir(p.data.Name()))
}

func (p *PINCopy) read(name string) ([]byte, error) {
	f, err := p.data.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	return io.ReadAll(io.LimitReader(f, maxPINBytes))
}

// Close releases the original. It does not delete the copy.
func (p *PINCopy) Close() {
	clear(p.before)
	if p.next != nil {
		p.next.Discard()
	}
	_ = p.locked.Close() // read-only
	for _, root := range []*os.Root{p.data, p.dir} {
		if root != nil {
			_ = root.Close() // holds no data
		}
	}
}
