// Package filelock provides exclusive advisory locks between processes, using flock(2) or LockFileEx on a lock file.
//
// The lock file is created with mode 0600 and never removed. A lock is released by Close or when the process exits. On
// systems other than Unix and Windows no file is created and locking always succeeds.
package filelock

import (
	"context"
	"errors"
	"os"
	"time"
)

// ErrLocked means that another process, or another Lock in this one, holds the lock.
var ErrLocked = errors.New("the file is locked")

// pollInterval is how often Wait retries the lock. Wait polls because a blocking flock call cannot be canceled.
const pollInterval = 20 * time.Millisecond

// Lock is a held lock.
type Lock struct {
	file *os.File // nil on systems without locks
}

// Try takes the lock at path without waiting. It returns ErrLocked if the lock is held, an *fs.PathError if the file
// cannot be opened, and the errno if the file system cannot lock it.
func Try(path string) (*Lock, error) {
	l, err := open(path)
	if err != nil {
		return nil, err
	}
	if err := l.try(); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// Wait takes the lock at path, waiting until it is free or ctx is canceled. Unlike Try it is best effort: on a file
// system that does not support locks it succeeds without excluding anyone.
func Wait(ctx context.Context, path string) (*Lock, error) {
	l, err := open(path)
	if err != nil {
		return nil, err
	}
	if err := retryWhileLocked(ctx, l.try); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// retryWhileLocked calls the given function repeatedly for as long as it returns ErrLocked. retryWhileLocked itself
// fails only if ctx is canceled.
func retryWhileLocked(ctx context.Context, try func() error) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for errors.Is(try(), ErrLocked) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Close releases the lock. It does nothing on a nil Lock.
func (l *Lock) Close() error {
	if l == nil || l.file == nil {
		return nil
	}
	l.unlock()
	return l.file.Close()
}
