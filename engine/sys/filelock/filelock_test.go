package filelock

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
)

func mustLock(t *testing.T, path string) *Lock {
	t.Helper()
	l, err := Try(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func TestTryExcludesOthersUntilClose(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	first := mustLock(t, path)
	if _, err := Try(path); !errors.Is(err, ErrLocked) {
		t.Errorf("got %v, want %v", err, ErrLocked)
	}
	first.Close()
	mustLock(t, path)
	if _, err := Try(filepath.Join(t.TempDir(), "missing", "lock")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want %v", err, fs.ErrNotExist)
	}
}

func TestWaitBlocksUntilCloseOrCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "lock")
		first := mustLock(t, path)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := Wait(ctx, path); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want %v", err, context.Canceled)
		}

		done := make(chan error, 1)
		go func() {
			l, err := Wait(t.Context(), path)
			done <- errors.Join(err, l.Close())
		}()
		synctest.Wait()
		if len(done) > 0 {
			t.Fatal("Wait returned while the lock was held")
		}
		first.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestWaitSucceedsWithoutLockSupport(t *testing.T) {
	if err := retryWhileLocked(t.Context(), func() error { return syscall.ENOLCK }); err != nil {
		t.Error(err)
	}
}
