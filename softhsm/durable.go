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
	// tokenObject is the file of a token that opens all its others. SoftHSM2 empties and rewrites it at every login.
	tokenObject = "token.object"
	copiesName  = "copies"
)

// ErrCopy is in the chain of an error of Sync after which the tokens themselves are durable: only a copy could not be kept.
var ErrCopy = errors.New("the tokens are safe, but not the copy of what a login rewrites")

// Sync makes everything in the store durable. SoftHSM2 never does: it leaves its files to the page cache, and a power cut
// can leave empty ones behind. Call it after objects were made and after each login, before anything depends on them. It
// also keeps a copy of what each login rewrites, which Open puts back if a power cut comes in the middle of that.
//
// Linux tells of bytes that it could not write once: whoever passes over an error here has the next call find nothing wrong.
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

// syncTree makes a folder and what is in it durable. What others delete meanwhile needs that no more.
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

// restoreEmptyFiles restores files that a power failure left empty from their backups, and returns their paths.
func (s *Store) restoreEmptyFiles() (mended []string, err error) {
	err = s.eachToken(func(object, backup string) error {
		info, err := os.Stat(object)
		if err != nil || info.Size() > 0 {
			return err
		}
		raw, err := os.ReadFile(backup)
		if errors.Is(err, fs.ErrNotExist) || len(raw) == 0 && err == nil {
			return nil // no copy: SoftHSM2 will say that the token is gone
		}
		if err == nil {
			err = replace(object, raw)
		}
		if err == nil {
			mended = append(mended, object)
		}
		return err
	})
	return mended, err
}

// eachToken calls f with the path of each token's object and of its copy.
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
		return err // an empty one is never worth keeping
	}
	if old, err := os.ReadFile(backup); err == nil && bytes.Equal(old, raw) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(backup), 0o700); err != nil {
		return err
	}
	return replace(backup, raw)
}

// replace writes a file as a whole: after a power cut it holds the old bytes or the new ones.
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
