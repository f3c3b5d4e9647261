package storage

import (
	"errors"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

func openStable(t *testing.T, path string, closed <-chan struct{}) (*stableStore, *raftboltdb.BoltStore) {
	t.Helper()
	bolt, err := openBolt(path)
	if err != nil {
		t.Fatal(err)
	}
	return &stableStore{store: bolt, keys: testKeys(t, "cls"), closed: closed, retry: time.Millisecond}, bolt
}

// TestVoteIsOneWrite simulates a crash between the two writes with which Raft records a vote. The disk must still hold
// the previous vote, not the new term with the old candidate.
func TestVoteIsOneWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stable.db")
	vote := func(s *stableStore) (uint64, string) {
		term, err := s.GetUint64([]byte("LastVoteTerm"))
		if err != nil {
			t.Fatal(err)
		}
		candidate, err := s.Get([]byte("LastVoteCand"))
		if err != nil {
			t.Fatal(err)
		}
		return term, string(candidate)
	}
	s, bolt := openStable(t, path, nil)
	if err := errors.Join(s.SetUint64([]byte("LastVoteTerm"), 4), s.Set([]byte("LastVoteCand"), []byte("node-a"))); err != nil {
		t.Fatal(err)
	}
	if term, candidate := vote(s); term != 4 || candidate != "node-a" {
		t.Fatalf("vote: got %d, %s, want term 4 and node-a", term, candidate)
	}
	if err := errors.Join(s.SetUint64([]byte("LastVoteTerm"), 5), bolt.Close()); err != nil { // simulated crash
		t.Fatal(err)
	}
	s, bolt = openStable(t, path, nil)
	if term, candidate := vote(s); term != 4 || candidate != "node-a" {
		t.Fatalf("after a crash between the writes: term %d, candidate %s", term, candidate)
	}
	if err := errors.Join(s.SetUint64([]byte("LastVoteTerm"), 5), s.Set([]byte("LastVoteCand"), []byte("node-b"))); err != nil {
		t.Fatal(err)
	}
	if term, candidate := vote(s); term != 5 || candidate != "node-b" {
		t.Fatalf("vote: got %d, %s, want term 5 and node-b", term, candidate)
	}
	if err := bolt.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestStableStoreRefusesWhatItDidNotWrite(t *testing.T) {
	s, bolt := openStable(t, filepath.Join(t.TempDir(), "stable.db"), nil)
	defer bolt.Close()
	if _, err := s.Get(keyTerm); err == nil || err.Error() != "not found" {
		t.Fatalf("a missing key: %v", err)
	}
	if err := s.verify(); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "CurrentTerm") {
		t.Fatalf("got %v, want ErrDamaged containing \"CurrentTerm\"", err)
	}
	if err := s.SetUint64(keyTerm, 5); err != nil {
		t.Fatal(err)
	}
	stored, err := bolt.Get(keyTerm)
	if err != nil {
		t.Fatal(err)
	}
	if err := bolt.Set(keyVote, stored); err != nil { // a valid value under the wrong key
		t.Fatal(err)
	}
	if _, err := s.GetUint64(keyVoteTerm); !errors.Is(err, ErrDamaged) {
		t.Fatalf("GetUint64: got %v, want ErrDamaged", err)
	}
	for i := range stored {
		stored[i] ^= 1
		if err := bolt.Set(keyTerm, stored); err != nil {
			t.Fatal(err)
		}
		if _, err := s.GetUint64(keyTerm); !errors.Is(err, ErrDamaged) {
			t.Fatalf("byte %d: %v", i, err)
		}
		stored[i] ^= 1
	}
}

// failingStable is a stable store whose writes fail whenever fail returns an error.
type failingStable struct {
	raft.StableStore
	fail func() error
}

func (f *failingStable) Set(key, value []byte) error {
	if err := f.fail(); err != nil {
		return err
	}
	return f.StableStore.Set(key, value)
}

// TestStableWriteIsRetried checks that failed writes are retried, because Raft treats the first error as fatal.
func TestStableWriteIsRetried(t *testing.T) {
	s, bolt := openStable(t, filepath.Join(t.TempDir(), "stable.db"), nil)
	defer bolt.Close()
	tries := 0
	s.store = &failingStable{bolt, func() error {
		if tries++; tries < 4 {
			return errors.New("no space")
		}
		return nil
	}}
	if err := s.SetUint64(keyTerm, 9); err != nil || tries != 4 || s.writeErr.Load() != nil {
		t.Fatalf("%d tries, %v", tries, err)
	}
	if term, err := s.GetUint64(keyTerm); err != nil || term != 9 {
		t.Fatalf("term: got %d, %v, want 9", term, err)
	}
}

// TestCloseWhileATermCannotBeSaved checks that closing the store ends a retrying write without a panic and without
// reporting the term as saved.
func TestCloseWhileATermCannotBeSaved(t *testing.T) {
	closed := make(chan struct{})
	s, bolt := openStable(t, filepath.Join(t.TempDir(), "stable.db"), closed)
	defer bolt.Close()
	failing := make(chan struct{}, 1)
	s.store = &failingStable{bolt, func() error {
		select {
		case failing <- struct{}{}:
		default:
		}
		return errors.New("no space")
	}}
	returned, ended := false, make(chan struct{})
	go func() {
		defer close(ended)
		_ = s.SetUint64(keyTerm, 9)
		returned = true
		runtime.KeepAlive(returned)
	}()
	<-failing
	close(closed)
	<-ended
	if returned {
		t.Fatal("Raft would have gone on")
	}
}
