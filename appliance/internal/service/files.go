package service

import (
	"bytes"
	"context"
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
)

const (
	// copiesVariable tells a command the directory that holds the copies of its input files.
	copiesVariable = "CRYPTOSERVE_COPIES"
	// maxStreamBytes limits the copy of a pipe or device. It exceeds the limit of every command that can read one.
	maxStreamBytes = 8 << 20
)

// Files hands root's files to a command, whose sandbox hides /root, /home and /tmp. The copies are stored in memory.
type Files struct {
	parent  string // of dir
	dataDir string
	uid     int    // of the service account
	dir     string // holds each copy under its original path; empty until the first copy
}

// NewFiles returns an empty set of files for the node in dataDir. The caller must close it.
func (u *Unit) NewFiles(dataDir string) (*Files, error) {
	name := u.last("User")
	uid, err := strconv.Atoi(name)
	if err != nil {
		var account *user.User
		if account, err = user.Lookup(name); err != nil {
			return nil, fmt.Errorf("the account of %s: %w", unitName, err)
		}
		uid, err = strconv.Atoi(account.Uid)
	}
	return &Files{parent: "/run", dataDir: filepath.Clean(dataDir), uid: uid}, err
}

// Add returns the path under which a command can read a file. It does not copy a file that is behind another user's
// symbolic link, so the command opens that file with its own permissions.
func (f *Files) Add(ctx context.Context, path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	source := path
	if !isDescriptor(path) {
		source, err = resolve(path)
	}
	if errors.Is(err, errUntrustedLink) || err == nil && strings.HasPrefix(path, f.dataDir+"/") {
		return path, nil
	}
	if err == nil && f.dir == "" {
		f.dir, err = os.MkdirTemp(f.parent, "cryptoserve-command-")
	}
	if err == nil {
		err = copyFile(ctx, source, f.dir+path)
	}
	if err != nil {
		return "", fmt.Errorf("cannot pass %s to the service account: %w; check the path, or copy the file to %s",
			path, err, f.dataDir)
	}
	return f.dir + path, nil
}

// copyFile returns as soon as ctx is canceled, because a pipe or terminal can block indefinitely.
func copyFile(ctx context.Context, from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600) // #nosec G304 -- in a new, private directory
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- readInto(out, from) }()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}

// readInto copies the file at a resolved path, or an open file of this process, to w.
func readInto(w io.Writer, path string) error {
	in, err := os.Open(path) // #nosec G304 -- named by root, and verified below
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // read-only
	if !isDescriptor(path) {
		if err := checkOpened(in, path); err != nil {
			return err
		}
	}
	info, err := in.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		return syscall.EISDIR
	}
	_, err = io.Copy(w, io.LimitReader(in, max(info.Size(), maxStreamBytes)))
	return err
}

// Grant gives the copies to the service account. Add must not be called afterward.
func (f *Files) Grant() error {
	if f.dir == "" {
		return nil
	}
	err := filepath.WalkDir(f.dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || path == f.dir {
			return err
		}
		return os.Lchown(path, f.uid, -1) // #nosec G122 -- only root can enter the directory yet
	})
	if err != nil {
		return err
	}
	return os.Lchown(f.dir, f.uid, -1)
}

// Close deletes the copies.
func (f *Files) Close() error { return os.RemoveAll(f.dir) }

// OriginalPaths returns a writer through which a command's messages name the caller's files instead of their copies.
func OriginalPaths(w io.Writer) io.Writer {
	if dir := os.Getenv(copiesVariable); dir != "" {
		return pathWriter{w, []byte(dir)}
	}
	return w
}

type pathWriter struct {
	w   io.Writer
	dir []byte
}

// Write writes p without the directory of the copies.
func (w pathWriter) Write(p []byte) (int, error) {
	if _, err := w.w.Write(bytes.ReplaceAll(p, w.dir, nil)); err != nil {
		return 0, err
	}
	return len(p), nil
}
