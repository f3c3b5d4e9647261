package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"cryptoserve/engine/sys/atomicfile"
)

// fileSink writes a new file and puts it in the place of the old one in one step. It gets the mode and owner of the old one, or
// mode 0600. Until then it has no name, where the system can do that: however the program ends, nothing is left of it.
type fileSink struct {
	name    string
	private bool     // it has mode 0600 in any case
	temp    *os.File // nil after Commit or Discard
	staged  string   // the name that temp has for the time being, if any
}

func newFileSink(name string, private bool) (*fileSink, error) {
	folder := filepath.Dir(name)
	if temp, err := createUnnamed(folder); err == nil {
		return &fileSink{name: name, private: private, temp: temp}, nil
	}
	temp, err := os.CreateTemp(folder, "."+filepath.Base(name)+".*") // with mode 0600
	if err != nil {
		return nil, err
	}
	return &fileSink{name: name, private: private, temp: temp, staged: temp.Name()}, nil
}

func (s *fileSink) Write(p []byte) (int, error) { return s.temp.Write(p) }

// Commit makes the content durable, then its name.
func (s *fileSink) Commit() error {
	defer s.Discard()
	if err := s.temp.Sync(); err != nil {
		return fmt.Errorf("write %s: %w", s.name, withoutPath(err))
	}
	old, err := os.Stat(s.name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = s.install()
	case err == nil && (s.private || adopt(s.temp, old) == nil):
		err = s.install()
	case err == nil:
		err = s.overwrite() // a new file could not belong to the same owner
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", s.name, withoutPath(err))
	}
	if err := atomicfile.SyncDir(filepath.Dir(s.name)); err != nil {
		return fmt.Errorf("sync the folder of %s: %w", s.name, withoutPath(err))
	}
	return nil
}

// install gives the new file its name.
func (s *fileSink) install() error {
	if s.staged == "" {
		err := linkUnnamed(s.temp, s.name)
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
		staged := filepath.Join(filepath.Dir(s.name), "."+filepath.Base(s.name)+"."+rand.Text()[:10])
		if err := linkUnnamed(s.temp, staged); err != nil {
			return err
		}
		s.staged = staged
	}
	if err := os.Rename(s.staged, s.name); err != nil {
		return err
	}
	s.staged = ""
	return nil
}

// overwrite copies the new content into the old file, once there is room for it.
func (s *fileSink) overwrite() error {
	size, err := s.temp.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if _, err := s.temp.Seek(0, io.SeekStart); err != nil {
		return err
	}
	f, err := os.OpenFile(s.name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err = reserve(f, size); err == nil {
		_, err = io.Copy(f, s.temp)
	}
	if err == nil {
		err = errors.Join(f.Truncate(size), f.Sync())
	}
	return errors.Join(err, f.Close())
}

func (s *fileSink) Discard() {
	if s.temp == nil {
		return
	}
	_ = s.temp.Close() // it has its place, or goes away
	if s.staged != "" {
		_ = os.Remove(s.staged)
	}
	s.temp = nil
}
