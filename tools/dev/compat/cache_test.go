package compat

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"
)

func TestCacheKeepsOnlyFinishedEntries(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	interrupted := errors.New("interrupted")
	_, err := cached("entry", func(_, path string) error { return errors.Join(os.Mkdir(path, 0o700), interrupted) })
	if !errors.Is(err, interrupted) {
		t.Fatalf("got %v, want %v", err, interrupted)
	}
	var created atomic.Int32
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			path, err := cached("entry", func(_, path string) error {
				created.Add(1)
				return os.WriteFile(path, []byte("whole"), 0o600)
			})
			if content, _ := os.ReadFile(path); err != nil || string(content) != "whole" {
				t.Errorf("got %q, %v, want %q", content, err, "whole")
			}
		})
	}
	if callers.Wait(); created.Load() != 1 {
		t.Errorf("created %d times", created.Load())
	}
}
