package main

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
)

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func staleSocket(t *testing.T, path string) {
	t.Helper()
	l := must(net.ListenUnix("unix", &net.UnixAddr{Name: path}))
	l.SetUnlinkOnClose(false)
	l.Close()
}

// The socket tests are not parallel, because a process that another test forks would keep a closed socket open briefly.
func TestListenReplacesStaleSocket(t *testing.T) {
	path := filepath.Join(socketDir(t), "kms.sock")
	for want, cfg := range map[fs.FileMode]config{0o600: {}, 0o660: {GroupAccess: true}} {
		staleSocket(t, path)
		s, err := listen(t.Context(), path, cfg.socketMode())
		if err != nil {
			t.Fatal(err)
		}
		if mode := must(os.Lstat(path)).Mode(); mode != fs.ModeSocket|want {
			t.Errorf("the mode is %v, want %v", mode, want)
		}
		if err := s.Close(); err != nil || exists(path) {
			t.Errorf("the socket was not removed: %v", err)
		}
	}
}

func TestListenKeepsOtherFiles(t *testing.T) {
	for name, create := range map[string]func(t *testing.T, path string){
		"file":      func(t *testing.T, path string) { must(os.Create(path)).Close() },
		"directory": func(t *testing.T, path string) { must(0, os.Mkdir(path, 0o700)) },
		"link":      func(t *testing.T, path string) { staleSocket(t, path+"2"); must(0, os.Symlink(path+"2", path)) },
		"other server": func(t *testing.T, path string) {
			l := must(net.Listen("unix", path))
			t.Cleanup(func() { l.Close() })
		},
		"other plugin": func(t *testing.T, path string) {
			s := must(listen(t.Context(), path, 0o600))
			t.Cleanup(func() { s.Close() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(socketDir(t), "kms.sock")
			create(t, path)
			before := must(os.Lstat(path))
			if _, err := listen(t.Context(), path, 0o600); !errors.Is(err, errPathInUse) {
				t.Errorf("got %v, want errPathInUse", err)
			}
			if after, err := os.Lstat(path); err != nil || !os.SameFile(before, after) {
				t.Errorf("the file was replaced: %v", err)
			}
		})
	}
}

func TestCloseKeepsReplacedFile(t *testing.T) {
	path := filepath.Join(socketDir(t), "kms.sock")
	s := must(listen(t.Context(), path, 0o600))
	must(os.Create(path + ".new")).Close()
	if err := errors.Join(os.Rename(path+".new", path), s.Close()); err != nil || !exists(path) {
		t.Errorf("the file was removed: %v", err)
	}
}
