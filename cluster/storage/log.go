package storage

import (
	"crypto/hmac"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// logStore is the log with an authentication code on each entry, kept in its Extensions field, and a high-water mark.
// What it returns is what Raft stored, or an error that names the damaged entry. Goroutines may share it, as Raft demands.
type logStore struct {
	store raft.LogStore
	keys  *Keys
	mark  *highWaterMark
	// markErr is why the mark could not be raised, nil when it could. The entries themselves are durable then, so Raft
	// must not learn that they are not.
	markErr atomic.Pointer[error]
	// lastIndex is the index of the newest entry, 0 before it is known.
	lastIndex    atomic.Uint64
	writeLatency latencyWindow
	// writeStartedAt is since when a write goes on, in nanoseconds since 1970; 0 when none does.
	writeStartedAt atomic.Int64

	onLogConflict func(error)
	// startupCache are the entries that verify has read and Raft reads twice more at a start; nil once they are applied.
	startupCache atomic.Pointer[entryRun]

	applied            atomic.Uint64  // the newest entry that the state machine has applied
	externalMark       *highWaterMark // outside of the directory, nil for none
	externalMarkAtOpen uint64         // what it said when it was opened, of which it keeps the most
}

// entryRun is an immutable run of consecutive entries, as GetLog returns them. They do not change.
type entryRun struct {
	first uint64
	list  []raft.Log
	bytes int // of their commands
}

// maxStartupCacheBytes bounds the commands that stay in memory at a start. Of a longer log Raft reads the rest from the disk again.
const maxStartupCacheBytes = 16 << 20

func (e *entryRun) get(index uint64) *raft.Log {
	if e == nil || index < e.first || index-e.first >= uint64(len(e.list)) {
		return nil
	}
	return &e.list[index-e.first]
}

func (e *entryRun) last() uint64 { return e.first + uint64(len(e.list)) - 1 }

// extend returns these entries, of which there may be none, and those that follow. Both share memory, so only the newest may be continued.
func (e *entryRun) extend(logs []*raft.Log) *entryRun {
	next := &entryRun{first: logs[0].Index}
	if e != nil {
		next.first, next.list = e.first, e.list
	}
	for _, l := range logs {
		next.list = append(next.list, *l)
	}
	return next
}

// add takes the next entry, unless there is no room for it or for one before.
func (e *entryRun) add(l *raft.Log) {
	if len(e.list) == 0 {
		e.first = l.Index
	}
	if e.bytes += len(l.Data); e.bytes <= maxStartupCacheBytes {
		e.list = append(e.list, *l)
	}
}

// FirstIndex returns the index of the oldest entry, 0 when there is none.
func (s *logStore) FirstIndex() (_ uint64, err error) {
	defer RecoverDamage("the log", &err)
	return s.store.FirstIndex()
}

// LastIndex returns the index of the newest entry, 0 when there is none.
func (s *logStore) LastIndex() (_ uint64, err error) {
	defer RecoverDamage("the log", &err)
	return s.store.LastIndex()
}

// GetLog reads an entry and verifies its code.
func (s *logStore) GetLog(index uint64, l *raft.Log) (err error) {
	if known := s.startupCache.Load().get(index); known != nil {
		*l = *known
		return nil
	}
	what := fmt.Sprintf("log entry %d", index)
	defer RecoverDamage(what, &err)
	var got raft.Log
	if err := s.store.GetLog(index, &got); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
		return Damaged(what, err.Error())
	}
	code, err := s.keys.entryMAC(&got)
	if err != nil || got.Index != index || !hmac.Equal(code, got.Extensions) {
		return Damaged(what, "its authentication code does not fit")
	}
	got.Extensions = nil
	if err := s.keys.openOuter(&got); errors.Is(err, ErrNoOuterKey) {
		return fmt.Errorf("%s: %w", what, err)
	} else if err != nil {
		return Damaged(what, err.Error())
	}
	*l = got
	return nil
}

// StoreLog stores one entry.
func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs stores entries durably, in one transaction. The caller's entries are left as they are. Entries that do not follow the
// newest one come after a snapshot that the leader sent in place of what is between: the older ones go then.
func (s *logStore) StoreLogs(logs []*raft.Log) (err error) {
	defer RecoverDamage("the log", &err)
	if len(logs) == 0 {
		return nil
	}
	began := time.Now()
	s.writeStartedAt.Store(began.UnixNano())
	defer func() {
		s.writeStartedAt.Store(0)
		s.writeLatency.add(began, time.Since(began))
	}()
	if err := s.closeGap(logs[0].Index); err != nil {
		return err
	}
	authenticated := make([]*raft.Log, len(logs))
	for i, l := range logs {
		c := *l
		c.AppendedAt = c.AppendedAt.Round(0).UTC() // what survives being stored, since the code covers it
		if c.AppendedAt.IsZero() {
			// Of the first entry. A zero field can be lost unseen: the decoder skips names that it does not know.
			c.AppendedAt = time.Unix(0, 0).UTC()
		}
		if err := s.keys.sealOuter(&c); err != nil {
			return err
		}
		if c.Extensions, err = s.keys.entryMAC(&c); err != nil {
			return err
		}
		authenticated[i] = &c
	}
	if err := s.store.StoreLogs(authenticated); err != nil {
		return fmt.Errorf("store log entries: %w", err) // without their index, so that the same trouble has the same text
	}
	end := logs[len(logs)-1].Index
	s.lastIndex.Store(end)
	if s.externalMark != nil && end > s.externalMarkAtOpen {
		_ = s.externalMark.set(end) // a hint: the next one makes up for it
	}
	if err := s.mark.set(end); err != nil {
		s.markErr.Store(&err)
		return nil
	}
	if s.markErr.Load() != nil {
		s.markErr.Store(nil)
	}
	return nil
}

// closeGap drops all entries when the next one does not follow them.
func (s *logStore) closeGap(next uint64) error {
	if s.lastIndex.Load()+1 == next {
		return nil
	}
	last, err := s.store.LastIndex()
	if err != nil || last == 0 || next == last+1 {
		return err
	}
	s.startupCache.Store(nil)
	if next <= last {
		return nil
	}
	return s.clear()
}

// clear drops all entries.
func (s *logStore) clear() error {
	first, err := s.store.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := s.store.LastIndex()
	if err != nil {
		return err
	}
	return s.drop(first, last, last)
}

// DeleteRange drops the entries from lowest to highest. Of the newest ones only those may go that are not committed.
func (s *logStore) DeleteRange(lowest, highest uint64) (err error) {
	defer RecoverDamage("the log", &err)
	last, err := s.store.LastIndex()
	if err != nil {
		return err
	}
	if applied := s.applied.Load(); highest >= last && lowest <= applied {
		err := fmt.Errorf("%w: a leader wants to take back the entries from %d on, and this node has applied up to %d", ErrLogConflict, lowest, applied)
		if s.onLogConflict != nil {
			s.onLogConflict(err)
		}
		return err
	}
	return s.drop(lowest, highest, last)
}

// drop drops entries of a log that ends at last. When the newest are among them the marks go down first.
func (s *logStore) drop(lowest, highest, last uint64) error {
	s.startupCache.Store(nil)
	if highest >= last && lowest > 0 {
		if s.externalMark != nil && s.externalMarkAtOpen <= last {
			if err := s.externalMark.setSynced(lowest - 1); err != nil {
				return err
			}
		}
		if err := s.mark.setSynced(lowest - 1); err != nil {
			return err
		}
		s.lastIndex.Store(0)
		return s.store.DeleteRange(lowest, highest)
	}
	// Old entries go from the oldest on, so that a crash leaves no gap.
	for ; lowest+deleteBatchSize <= highest; lowest += deleteBatchSize {
		if err := s.store.DeleteRange(lowest, lowest+deleteBatchSize-1); err != nil {
			return err
		}
	}
	return s.store.DeleteRange(lowest, highest)
}

// deleteBatchSize is how many old entries go at once: a write that comes meanwhile waits about 10 ms for them.
const deleteBatchSize = 2048

// verify reads the whole log and returns how many entries it holds. The entries must follow each other without a gap and
// reach the mark at least. Those that the newest snapshot does not cover are kept for Raft, which reads them next.
func (s *logStore) verify(reach, covered uint64) (n int, err error) {
	first, err := s.FirstIndex()
	if err != nil {
		return 0, err
	}
	last, err := s.LastIndex()
	if err != nil {
		return 0, err
	}
	if first == 0 && last != 0 {
		return 0, Damaged("log entry 0", "there is no such entry: the index of another was changed")
	}
	var l raft.Log
	cache := new(entryRun)
	for i := first; i <= last && first != 0; i++ {
		if err := s.GetLog(i, &l); err != nil {
			if errors.Is(err, raft.ErrLogNotFound) {
				err = Damaged(fmt.Sprintf("log entry %d", i), "it is missing, although later ones exist")
			}
			return n, err
		}
		n++
		if i > covered {
			cache.add(&l)
		}
	}
	s.startupCache.Store(cache)
	if last < reach {
		return n, Damaged(fmt.Sprintf("log entry %d", reach), fmt.Sprintf("it is missing: the log ends at %d", last))
	}
	return n, nil
}

// latencyWindow tracks the maximum latency of the current and the previous interval.
type latencyWindow struct {
	mu                sync.Mutex
	began             time.Time
	current, previous time.Duration
}

// latencyInterval is how long a span is.
const latencyInterval = 10 * time.Second

func (s *latencyWindow) add(at time.Time, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rotate(at)
	s.current = max(s.current, took)
}

func (s *latencyWindow) rotate(at time.Time) {
	switch passed := at.Sub(s.began); {
	case passed >= 2*latencyInterval:
		s.began, s.current, s.previous = at, 0, 0
	case passed >= latencyInterval:
		s.began, s.current, s.previous = at, 0, s.current
	}
}

// longest returns the longest time of the last ten to twenty seconds.
func (s *latencyWindow) longest() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rotate(time.Now())
	return max(s.current, s.previous)
}
