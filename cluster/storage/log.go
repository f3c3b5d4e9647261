package storage

import (
	"crypto/hmac"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// logStore adds a MAC to each log entry, in its Extensions field, and maintains the high-water mark. Reads return
// exactly what Raft stored or an error that names the damaged entry. It is safe for concurrent use.
type logStore struct {
	store raft.LogStore
	keys  *Keys
	mark  *highWaterMark
	snaps *snapshotStore
	// markErr is the last error from updating the high-water mark, or nil. It is not returned to Raft, because the log
	// entries themselves are durable.
	markErr atomic.Pointer[error]
	full    atomic.Bool // see Store.Full
	// lastIndex is the index of the last entry, or 0 if unknown.
	lastIndex atomic.Uint64
	writes    *writeTimer

	onLogConflict func(error)
	// startupCache holds the entries read by the verify method, because Raft reads them twice more at startup. It is
	// nil once they are applied.
	startupCache atomic.Pointer[entryRun]

	applied            atomic.Uint64  // highest applied index
	externalMark       *highWaterMark // last log index, stored outside the directory; may be nil
	externalMarkAtOpen uint64         // value of externalMark at Open; appends never lower it
}

// entryRun is an immutable run of consecutive log entries.
type entryRun struct {
	first uint64
	list  []raft.Log
	bytes int // total size of the entries' commands in bytes
}

// maxStartupCacheBytes limits the size of the log entries cached at startup. Raft reads further entries from disk.
const maxStartupCacheBytes = 16 << 20

func (e *entryRun) get(index uint64) *raft.Log {
	if e == nil || index < e.first || index-e.first >= uint64(len(e.list)) {
		return nil
	}
	return &e.list[index-e.first]
}

func (e *entryRun) last() uint64 { return e.first + uint64(len(e.list)) - 1 }

// extend returns a run that consists of e followed by the given entries. The receiver may be nil. The result shares
// memory with e, so only the latest run may be extended.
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

// add appends an entry, unless the cache has exceeded maxStartupCacheBytes.
func (e *entryRun) add(l *raft.Log) {
	if len(e.list) == 0 {
		e.first = l.Index
	}
	if e.bytes += len(l.Data); e.bytes <= maxStartupCacheBytes {
		e.list = append(e.list, *l)
	}
}

// FirstIndex returns the index of the first entry, or 0 if the log is empty.
func (s *logStore) FirstIndex() (_ uint64, err error) {
	defer RecoverDamage("the log", &err)
	return s.store.FirstIndex()
}

// LastIndex returns the index of the last entry, or 0 if the log is empty.
func (s *logStore) LastIndex() (_ uint64, err error) {
	defer RecoverDamage("the log", &err)
	return s.store.LastIndex()
}

// GetLog reads an entry and verifies its MAC.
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
		return Damaged(what, "MAC verification failed")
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

// StoreLogs stores entries durably and atomically, without modifying them. A gap before the new entries means that a
// snapshot was installed, so the older entries are deleted.
func (s *logStore) StoreLogs(logs []*raft.Log) (err error) {
	defer RecoverDamage("the log", &err)
	if len(logs) == 0 {
		return nil
	}
	defer s.writes.finishSynced(s.writes.start())

	if err := s.closeGap(logs[0].Index); err != nil {
		return err
	}
	authenticated := make([]*raft.Log, len(logs))
	for i, l := range logs {
		c := *l
		c.AppendedAt = c.AppendedAt.Round(0).UTC() // normalize to the stored form, which the MAC covers
		if c.AppendedAt.IsZero() {
			// Raft's bootstrap entry has no timestamp, so give it one. The decoder skips fields with unknown names, so
			// a corrupted field name leaves the field zero. That corruption would be undetectable if the field were
			// zero to begin with.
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

	err = s.store.StoreLogs(authenticated)
	s.full.Store(lacksSpace(err))
	if err != nil {
		return fmt.Errorf("store log entries: %w", err) // omit the index so that repeated errors are deduplicated
	}
	end := logs[len(logs)-1].Index
	s.lastIndex.Store(end)
	if s.externalMark != nil && end > s.externalMarkAtOpen {
		_ = s.externalMark.set(end) // best effort; the next write updates it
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

// closeGap deletes all stored entries if appending an entry at the given index would leave a gap in the log.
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

// DeleteRange deletes the entries from lowest to highest. It returns ErrLogConflict instead of truncating applied
// entries from the end of the log.
func (s *logStore) DeleteRange(lowest, highest uint64) (err error) {
	defer RecoverDamage("the log", &err)
	last, err := s.store.LastIndex()
	if err != nil {
		return err
	}
	truncatesApplied := highest >= last && lowest <= s.applied.Load()
	if truncatesApplied && !s.superseded() {
		return s.conflict(fmt.Sprintf("tried to truncate the log from entry %d", lowest))
	}
	return s.drop(lowest, highest, last)
}

// drop deletes the entries in [lowest, highest]. The "last" argument is the index of the log's last entry. If the range
// includes that entry, drop first lowers the high-water marks, so that the shorter log is not mistaken for data loss.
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
	// Delete from the oldest entry onward, so that a crash leaves no gap.
	for ; lowest+deleteBatchSize <= highest; lowest += deleteBatchSize {
		if err := s.store.DeleteRange(lowest, lowest+deleteBatchSize-1); err != nil {
			return err
		}
	}
	return s.store.DeleteRange(lowest, highest)
}

// deleteBatchSize is the number of entries deleted per transaction. A batch delays concurrent writes by about 10 ms.
const deleteBatchSize = 2048

// verify reads the whole log and returns its entry count. The entries must be consecutive and extend at least to the
// high-water mark, which is passed as "reach". The "covered" argument is the last index in the latest snapshot. Later
// entries are cached, because Raft reads them next.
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
		return 0, Damaged("log entry 0", "index 0 is never used, so the index of some entry was altered")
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
