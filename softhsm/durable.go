package softhsm

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	// tokenObject is the name of the file that SoftHSM2 needs to decrypt a token's other files. SoftHSM2 truncates and
	// rewrites it at every login.
	tokenObject = "token.object"
	copiesName  = "copies"
)

// ErrCopy is wrapped by a Sync error when the token files are durable but the backup copy of token.object could not be
// written.
var ErrCopy = errors.New("token files were synced, but backing up token.object failed")

// Sync flushes the store to disk. SoftHSM2 never calls fsync, so a power failure can leave empty files. Call Sync after
// each login and after creating objects, before relying on them. Sync also backs up token.object, which Open restores
// if a power failure interrupts a login.
//
// Do not ignore an error: Linux reports a writeback failure only once, so the next call may succeed although data was
// lost.
func (s *Store) Sync() error {
	err := syncTree(s.Tokens())
	if err == nil {
		if err = s.eachToken(backUp); err != nil {
			err = fmt.Errorf("%w: %w", ErrCopy, err)
		}
	}
	if failed := atomicfile.SyncDir(s.dir); failed != nil {
		err = failed
	}
	if err != nil {
		return fmt.Errorf("sync SoftHSM2 store: %w", err)
	}
	return nil
}

// syncTree calls fsync on every file and directory under root. It ignores files that are deleted concurrently. For
// entries below root, it also ignores any error that matches one of the given errors.
func syncTree(root string, pass ...error) error {
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		return err
	}
	pass = append(pass, fs.ErrNotExist)
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			err = atomicfile.SyncDir(path)
		} else if err == nil {
			err = syncFile(path)
		}
		if path != root && slices.ContainsFunc(pass, func(passed error) bool { return errors.Is(err, passed) }) {
			return nil
		}
		return err
	})
}

// restoreEmptyFiles finds token.object files that a power failure left empty and restores them from their backups. It
// returns the paths of the restored files.
func (s *Store) restoreEmptyFiles() (restored []string, err error) {
	err = s.eachToken(func(object, backup string) error {
		info, err := os.Stat(object)
		if err != nil || info.Size() > 0 {
			return err
		}
		raw, err := os.ReadFile(backup)
		if errors.Is(err, fs.ErrNotExist) || len(raw) == 0 && err == nil {
			return nil // no backup: SoftHSM2 will report the token as missing
		}
		if err == nil {
			err = replace(object, raw)
		}
		if err == nil {
			restored = append(restored, object)
		}
		return err
	})
	return restored, err
}

// eachToken calls f with the paths of each token's token.object file and its backup.
func (s *Store) eachToken(f func(object, backup string) error) error {
	tokens, err := os.ReadDir(s.Tokens())
	if err != nil {
		return err
	}
	for _, t := range tokens {
		object := filepath.Join(s.Tokens(), t.Name(), tokenObject)
		if _, err := os.Stat(object); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := f(object, filepath.Join(s.dir, copiesName, t.Name()+"."+tokenObject)); err != nil {
			return err
		}
	}
	return nil
}

func backUp(object, backup string) error {
	raw, err := os.ReadFile(object)
	if err != nil || len(raw) == 0 {
		return err // never back up an empty file
	}
	if old, err := os.ReadFile(backup); err == nil && bytes.Equal(old, raw) {
		return nil
	}
	if err := atomicfile.MkdirAll(filepath.Dir(backup), 0o700); err != nil {
		return err
	}
	return replace(backup, raw)
}

// replace writes a file atomically: after a power failure it holds either the old or the new contents.
func replace(path string, raw []byte) error {
	return atomicfile.Write(path, raw, atomicfile.Options{TempPath: path + ".new"})
}

func syncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
