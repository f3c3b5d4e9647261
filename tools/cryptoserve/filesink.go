package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"cryptoserve/engine/sys/atomicfile"
)

// fileSink is a sink that replaces a regular file atomically. On file systems that support it, no partial output
// remains even if the process is killed. A new file has mode 0600.
type fileSink struct {
	*atomicfile.File
	fileOptions
}

// fileOptions select how a fileSink treats an existing file. With the zero value, it replaces the file and keeps its
// owner and mode.
type fileOptions struct {
	secret       bool // the group and others lose their permissions
	keepsGroup   bool // a secret stays readable by a group that was assigned to the file
	fresh        bool // neither the owner nor the mode is kept
	keepsContent bool // Commit fails with errNotEmpty unless the file is empty

	// check, if set, can forbid the replacement just before it happens. It receives nil if there is no file.
	check func(old fs.FileInfo) error
}

// inherits reports whether package atomicfile applies the old owner and mode. It may then overwrite the file in place.
func (o fileOptions) inherits() bool { return !o.secret && !o.fresh && !o.keepsContent }

// newFileSink starts writing a file that Commit creates or replaces.
func newFileSink(name string, o fileOptions) (*fileSink, error) {
	f, err := atomicfile.New(name, atomicfile.Options{Unnamed: true, Inherit: o.inherits(), Exclusive: o.keepsContent})
	if err != nil {
		return nil, err
	}
	return &fileSink{f, o}, nil
}

// newCredentialSink starts writing a credential file whose name the CLI chooses.
func (a *app) newCredentialSink(name string) (*fileSink, error) {
	if a.files.rule.kind == undeclared {
		return nil, errUndeclaredOutput
	}
	return newFileSink(name, fileOptions{fresh: true})
}

// prepare stores the content and fails if it must not replace the file. Only the replacement can fail afterward.
func (s *fileSink) prepare() error {
	err := s.Temp().Sync() // first, because the file can change while this runs
	if err == nil {
		err = s.checkOld(statPath(s.Path()))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", s.Path(), withoutPath(err))
	}
	return nil
}

func (s *fileSink) checkOld(old fs.FileInfo) error {
	if s.keepsContent && old != nil && !isEmptyFile(old) {
		return errNotEmpty
	}
	if s.check == nil {
		return nil
	}
	return s.check(old)
}

// commitAll commits sinks that belong together. It replaces no file until all content has been written.
func commitAll(sinks ...sink) error {
	var streams, files []sink
	for _, s := range sinks {
		file, isFile := s.(*fileSink)
		if !isFile {
			streams = append(streams, s)
			continue
		}

		if err := file.prepare(); err != nil {
			return err
		}
		files = append(files, s)
	}

	for _, s := range append(streams, files...) {
		if err := s.Commit(); err != nil {
			return err
		}
	}
	return nil
}

func (s *fileSink) Commit() error {
	defer s.Discard()

	if err := s.prepare(); err != nil {
		return err
	}

	err := s.publish()
	if _, ok := errors.AsType[*atomicfile.SyncDirError](err); ok {
		return fmt.Errorf("failed to sync the directory of %s: %w", s.Path(), withoutPath(err))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", s.Path(), withoutPath(err))
	}
	return nil
}

func (s *fileSink) publish() error {
	if old := statPath(s.Path()); old != nil && !s.inherits() && !s.fresh {
		s.copyAccess(old)
	}
	if !s.keepsContent {
		return s.File.Commit()
	}

	if err := removeIfEmpty(s.Path()); err != nil {
		return err
	}

	err := s.File.Commit()
	if errors.Is(err, fs.ErrExist) {
		return errNotEmpty
	}
	return err
}

// copyAccess gives the new file the owner and mode of the old one, so that a service can still read a token that root
// has renewed. Where that is not permitted, the file stays private to the caller.
func (s *fileSink) copyAccess(old fs.FileInfo) {
	uid, gid, hasOwner := atomicfile.Owner(old)
	defaultGID := s.group()
	if hasOwner && s.Temp().Chown(uid, gid) != nil {
		return
	}

	mode := old.Mode().Perm()
	if s.secret {
		mode = modeForSecret(old, s.keepsGroup, defaultGID)
	}
	_ = s.Temp().Chmod(mode)
}

// modeForSecret returns the mode for a file that receives a secret. defaultGID is the group of a new file in its
// directory, or -1 if that is unknown.
func modeForSecret(old fs.FileInfo, keepsGroup bool, defaultGID int) fs.FileMode {
	// A umask alone can give a file group permissions, but only a user can give it another group.
	_, gid, _ := atomicfile.Owner(old)
	assigned := defaultGID >= 0 && gid != defaultGID
	return privateMode(old.Mode().Perm(), keepsGroup && assigned)
}

// privateMode returns the mode for a secret that replaces a file. An assigned group may still read it, unless the old
// file was open to everyone, in which case the group's access was no deliberate choice.
func privateMode(old fs.FileMode, assignedGroup bool) fs.FileMode {
	if assignedGroup && old&otherPermissions == 0 {
		return old & (ownerPermissions | groupRead)
	}
	return old & ownerPermissions
}

// group returns the group ID of the new file, or -1 if it is unknown.
func (s *fileSink) group() int {
	info, err := s.Temp().Stat()
	if err != nil {
		return -1
	}

	_, gid, _ := atomicfile.Owner(info)
	return gid
}

// defaultGroup returns the group ID that a new file would get next to an open one. It returns -1 if the system does not
// reveal the file's path, which only Linux does.
func defaultGroup(f *os.File) int {
	path, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	dir := statPath(filepath.Dir(path))
	if err != nil || dir == nil {
		return -1
	}

	if dir.Mode()&fs.ModeSetgid == 0 {
		return os.Getegid()
	}
	_, gid, _ := atomicfile.Owner(dir)
	return gid
}

const (
	ownerPermissions = 0o700
	groupRead        = 0o040
	otherPermissions = 0o007
)

// removeIfEmpty removes an empty file, and returns errNotEmpty for any other. Another process can fill or replace the
// file between a check and its removal, so the deciding check runs after the file has been moved to a private name.
func removeIfEmpty(path string) error {
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !isEmptyFile(info):
		return errNotEmpty
	}

	aside := filepath.Join(filepath.Dir(path), ".old-"+rand.Text())
	switch err := os.Rename(path, aside); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return errors.Unwrap(err) // without the private name
	}

	if info, err := os.Lstat(aside); err == nil && isEmptyFile(info) {
		return atomicfile.Remove(aside)
	}

	if os.Link(aside, path) != nil {
		return fmt.Errorf("another process wrote the file at the same time; its content is now in %s", aside)
	}
	if err := atomicfile.Remove(aside); err != nil {
		return err
	}
	return errNotEmpty
}

func isEmptyFile(info fs.FileInfo) bool { return info.Mode().IsRegular() && info.Size() == 0 }
