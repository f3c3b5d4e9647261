package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Stable store keys. Raft's LastVoteTerm and LastVoteCand are stored together under keyVote.
var (
	keyTerm     = []byte("CurrentTerm")
	keyVoteTerm = []byte("LastVoteTerm")
	keyVoteCand = []byte("LastVoteCand")
	keyVote     = []byte("Vote")
)

// stableStore stores Raft's term and vote, each with a MAC.
//
// Raft writes a vote's term and candidate separately. A crash in between would pair the new term with the old candidate
// and allow a second vote in that term. The term is therefore buffered and written atomically with the candidate
// (hashicorp/raft#661).
//
// Raft panics if it cannot save a term, for example on a full disk. Failed writes are therefore retried indefinitely,
// blocking Raft; a node that cannot save its term must not take part in elections anyway. If the node is closed
// meanwhile, the blocked Raft goroutine exits.
type stableStore struct {
	store    raft.StableStore
	keys     *Keys
	writes   *writeTimer
	closed   <-chan struct{}
	retry    time.Duration         // delay between attempts; 0 disables retries
	writeErr atomic.Pointer[error] // error from the last write, or nil

	// voteTerm is the buffered term of the vote being written. Only Raft's main goroutine accesses it.
	voteTerm uint64
}

// errKeyNotFound must have exactly this text, which Raft matches to tell a missing key from a failure.
var errKeyNotFound = errors.New("not found")

// Set stores a value durably.
func (s *stableStore) Set(key, value []byte) error {
	if bytes.Equal(key, keyVoteCand) {
		return s.put(keyVote, append(encodeUint64(s.voteTerm), value...))
	}
	return s.put(key, value)
}

// SetUint64 stores a number durably. A vote's term is only buffered until Set stores the candidate.
func (s *stableStore) SetUint64(key []byte, n uint64) error {
	if bytes.Equal(key, keyVoteTerm) {
		s.voteTerm = n
		return nil
	}
	return s.put(key, encodeUint64(n))
}

// Get returns a value.
func (s *stableStore) Get(key []byte) ([]byte, error) {
	if bytes.Equal(key, keyVoteCand) {
		vote, err := s.get(keyVote)
		if err != nil {
			return nil, err
		}
		return vote[8:], nil
	}
	return s.get(key)
}

// GetUint64 returns a number.
func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	if bytes.Equal(key, keyVoteTerm) {
		key = keyVote
	}
	b, err := s.get(key)
	if err != nil {
		return 0, err
	}
	return decodeUint64(b[:8]), nil
}

func (s *stableStore) get(key []byte) (_ []byte, err error) {
	what := fmt.Sprintf("Raft record %s", key)
	defer RecoverDamage(what, &err)
	b, err := s.store.Get(key)
	if err != nil {
		if err.Error() == errKeyNotFound.Error() { // raft.StableStore defines a missing key only by this text
			return nil, errKeyNotFound
		}
		return nil, Damaged(what, err.Error())
	}
	value, ok := s.keys.verifyMAC("stable/"+string(key), b)
	if !ok || len(value) < 8 {
		return nil, Damaged(what, "MAC verification failed")
	}
	return value, nil
}

// verify checks that the term and vote exist and are authentic. Both are written when the log is created.
func (s *stableStore) verify() error {
	for _, key := range [][]byte{keyTerm, keyVote} {
		if _, err := s.get(key); errors.Is(err, errKeyNotFound) {
			return Damaged(fmt.Sprintf("Raft record %s", key), "it is missing")
		} else if err != nil {
			return err
		}
	}
	return nil
}

// put stores value || MAC, retrying until the write is durable.
func (s *stableStore) put(key, value []byte) error {
	authenticated := s.keys.appendMAC("stable/"+string(key), value)
	for {
		err := s.writeOnce(key, authenticated)
		if err == nil {
			if s.writeErr.Load() != nil {
				s.writeErr.Store(nil)
			}
			return nil
		}
		if s.retry == 0 {
			return err
		}
		s.writeErr.Store(&err)
		select {
		case <-time.After(s.retry):
		case <-s.closed:
			// Returning nil would let Raft use a term that is not durable, and returning an error would make it panic.
			runtime.Goexit()
		}
	}
}

func (s *stableStore) writeOnce(key, authenticated []byte) (err error) {
	defer RecoverDamage("the Raft log", &err)
	defer s.writes.finishSynced(s.writes.start())

	return s.store.Set(key, authenticated)
}

func encodeUint64(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func decodeUint64(b []byte) uint64 { return binary.BigEndian.Uint64(b) }
