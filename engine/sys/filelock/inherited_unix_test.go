//go:build unix

package filelock

import (
	"path/filepath"
	"syscall"
	"testing"
)

// A child process has a copy of every descriptor between fork and exec.
func TestCloseReleasesAnInheritedLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	l, err := Try(path)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(l.file.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Close(inherited) }()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if l, err = Try(path); err != nil {
		t.Fatalf("the closed lock is still held: %v", err)
	}
	_ = l.Close()
}
