package filelock

import (
	"errors"
	"os"
	"syscall"
	"unsafe"
)

// Package syscall lacks LockFileEx, and the Go SDK may import only the standard library.
var lockFileEx = syscall.NewLazyDLL("kernel32.dll").NewProc("LockFileEx")

const (
	failImmediately  = 1                 // LOCKFILE_FAIL_IMMEDIATELY
	exclusive        = 2                 // LOCKFILE_EXCLUSIVE_LOCK
	errLockViolation = syscall.Errno(33) // ERROR_LOCK_VIOLATION
)

func open(path string) (*Lock, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	return &Lock{file}, nil
}

// try locks the first byte, which need not exist.
func (l *Lock) try() error {
	var offset syscall.Overlapped
	// #nosec G103 -- the system call takes a pointer
	ok, _, err := lockFileEx.Call(l.file.Fd(), exclusive|failImmediately, 0, 1, 0, uintptr(unsafe.Pointer(&offset)))
	switch {
	case ok != 0:
		return nil
	case errors.Is(err, errLockViolation):
		return ErrLocked
	default:
		return err
	}
}

// unlock does nothing: closing the file releases the lock, and child processes do not inherit the handle.
func (*Lock) unlock() {}
