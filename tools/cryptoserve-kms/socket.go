package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"cryptoserve/engine/sys/filelock"
)

var errPathInUse = errors.New("the socket path is in use")

// socket is a listening Unix socket.
type socket struct {
	net.Listener

	close func() error
}

// Close closes the socket and removes its file.
func (s *socket) Close() error { return s.close() }

// listen creates a socket at path. It replaces an existing file only if that is a socket on which no process listens.
func listen(ctx context.Context, path string, mode fs.FileMode) (_ *socket, err error) {
	// Without the lock, two plugins could both find the socket stale, and one would remove the other's new socket.
	lock, err := filelock.Try(path + ".lock")
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("%w: another cryptoserve-kms serves %s; stop it, or choose another path", errPathInUse, path)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; the directory %s must exist and be writable", err, filepath.Dir(path))
	}
	defer func() {
		if err != nil {
			_ = lock.Close()
		}
	}()
	if err := removeStale(ctx, path); err != nil {
		return nil, err
	}
	// Linux creates the file with the mode of the unbound socket, so it is never accessible to other users.
	private := net.ListenConfig{Control: func(_, _ string, conn syscall.RawConn) (err error) {
		controlErr := conn.Control(func(fd uintptr) { err = syscall.Fchmod(int(fd), 0o600) }) // #nosec G115 -- a descriptor
		return errors.Join(controlErr, err)
	}}
	listener, err := private.Listen(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	created, err := os.Lstat(path)
	if err = errors.Join(err, os.Chmod(path, mode)); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return &socket{Listener: listener, close: sync.OnceValue(func() error {
		current, err := os.Lstat(path)
		listener.(*net.UnixListener).SetUnlinkOnClose(err == nil && os.SameFile(created, current))
		return errors.Join(listener.Close(), lock.Close())
	})}, nil
}

func removeStale(ctx context.Context, path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%w: %s is not a socket; move it, or choose another path", errPathInUse, path)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return os.Remove(path)
	case err != nil:
		return fmt.Errorf("%w: cannot check whether it is stale: %w; remove it if no process uses it", errPathInUse, err)
	}
	_ = conn.Close()
	return fmt.Errorf("%w: another process listens on %s; stop it, or choose another path", errPathInUse, path)
}
