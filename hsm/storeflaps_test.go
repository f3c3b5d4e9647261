package hsm

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestStoreThatKeepsReconnectingIsUnstable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{config: StoreConfig{HSM: Config{Log: slog.New(slog.DiscardHandler)}}, changed: make(chan struct{})}
		lost := errors.New("read-only file system")
		for range flapLimit {
			s.setState(nil, lost, false) // failed attempts to connect do not count
		}
		for i := range flapLimit {
			s.setState(&storeConn{}, nil, false)
			if s.State().Unstable {
				t.Fatalf("unstable after %d lost connections", i)
			}
			time.Sleep(storeCheckInterval)
			s.setState(nil, lost, true)
		}
		s.setState(&storeConn{}, nil, false)
		if state := s.State(); !state.Unstable || state.Err != nil {
			t.Errorf("after %d lost connections: %+v", flapLimit, state)
		}
		time.Sleep(flapWindow)
		if s.State().Unstable {
			t.Error("still unstable after a quiet period")
		}
	})
}
