package storage

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	walFile = "tail"
	// walBytes is the size of the write-ahead log (WAL) in bytes. The write that fills it waits 5 to 40 ms while the
	// entries are moved to raft.db.
	walBytes = 1 << 20
)

// keyWALID is the raft.db key of the current WAL ID.
var keyWALID = []byte("Tail")

// wal is a log store that puts a preallocated write-ahead log in front of raft.db, so that a write costs one sync
// instead of bbolt's two. WAL entries are also kept in memory. A checkpoint moves them to raft.db in one transaction
// and restarts the WAL under a new ID. That happens when the file is full, the log is truncated or the node is closed.
// A clean shutdown removes the file.
//
// The first write after a checkpoint also syncs the high-water mark, the file that records the last log index. If the
// WAL is then lost, raft.db ends before that index. The loss is therefore detected even after a power failure.
type wal struct {
	store  raft.LogStore // raft.db
	stable *stableStore  // also raft.db
	mark   *highWaterMark
	keys   *Keys
	path   string

	pending atomic.Pointer[entryRun] // entries not yet in raft.db, or nil

	writeMu            sync.Mutex // guards log changes and the fields below
	file               *os.File   // nil before start
	id                 []byte
	offset             int64  // file offset of the next write
	unacknowledgedFrom uint64 // first index that a failed write may have left in raft.db, or 0
}

// replay loads the WAL left by an unclean shutdown. It does not write.
func (t *wal) replay() error {
	id, err := t.stable.Get(keyWALID)
	if errors.Is(err, errKeyNotFound) {
		return nil // new directory, or written before the WAL existed
	} else if err != nil {
		return err
	}
	b, err := os.ReadFile(t.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return damagedWAL(err)
	}
	list, damaged, err := t.keys.readGroups(id, b)
	if err != nil {
		return damagedWAL(err)
	}
	last, err := t.store.LastIndex()
	if err != nil {
		return err
	}
	if len(list) > 0 {
		if list[0].Index <= last {
			return nil // checkpointed, but the node crashed before storing the new ID
		}
		t.pending.Store(&entryRun{first: list[0].Index, list: list})
		last = list[len(list)-1].Index
	}
	if damaged {
		return Damaged(fmt.Sprintf("log entry %d", last+1), "its MAC in the write-ahead log (file "+walFile+") is invalid")
	}
	return nil
}

func damagedWAL(err error) error {
	return Damaged("the Raft write-ahead log (file "+walFile+")", err.Error())
}

// start checkpoints any replayed entries and opens the WAL for writing.
func (t *wal) start() error {
	f, err := os.OpenFile(t.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	t.file = f
	return errors.Join(t.clear(), atomicfile.SyncDir(filepath.Dir(t.path)))
}

// clear checkpoints the WAL and overwrites the file with zeros, which also preallocates it.
func (t *wal) clear() error {
	t.writeMu.Lock()
	defer t.writeMu.Unlock()
	if err := t.checkpoint(); err != nil {
		return err
	}
	if _, err := t.file.WriteAt(make([]byte, walBytes), 0); err != nil {
		return err
	}
	return t.file.Sync()
}

// flushAndMark moves the WAL's entries to raft.db. This forces the next write to sync the high-water mark (the last log
// index) to disk, as the first write to an empty WAL always does.
func (t *wal) flushAndMark() error {
	t.writeMu.Lock()
	defer t.writeMu.Unlock()
	return t.checkpoint()
}

// checkpoint moves the WAL's entries to raft.db and invalidates the file's content with a new ID.
func (t *wal) checkpoint() error {
	if t.id != nil && t.offset == 0 {
		return nil
	}
	t.offset = walBytes // block appends until the checkpoint succeeds
	if held := t.pending.Load(); held != nil {
		logs := make([]*raft.Log, len(held.list))
		for i := range held.list {
			logs[i] = &held.list[i]
		}
		if err := t.store.StoreLogs(logs); err != nil {
			return err
		}
	}
	id := make([]byte, walIDBytes)
	_, _ = rand.Read(id) // never fails
	if err := t.stable.Set(keyWALID, id); err != nil {
		return err
	}
	t.id, t.offset = id, 0
	t.pending.Store(nil)
	return nil
}

// close checkpoints and removes the WAL. If that fails, as on a full disk, the file remains for the next start to
// replay.
func (t *wal) close() error {
	if t.file == nil {
		return nil
	}
	if err := t.clear(); err != nil {
		return t.file.Close()
	}
	return errors.Join(t.file.Close(), os.Remove(t.path))
}

// FirstIndex returns the index of the first entry, or 0 if the log is empty.
func (t *wal) FirstIndex() (uint64, error) {
	held := t.pending.Load() // load first: a checkpoint may move these entries to raft.db
	first, err := t.store.FirstIndex()
	if first == 0 && held != nil {
		first = held.first
	}
	return first, err
}

// LastIndex returns the index of the last entry, or 0 if the log is empty.
func (t *wal) LastIndex() (uint64, error) {
	if held := t.pending.Load(); held != nil {
		return held.last(), nil
	}
	return t.store.LastIndex()
}

// GetLog reads an entry.
func (t *wal) GetLog(index uint64, l *raft.Log) error {
	if known := t.pending.Load().get(index); known != nil {
		*l = *known
		return nil
	}
	return t.store.GetLog(index, l)
}

// StoreLog stores one entry.
func (t *wal) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// StoreLogs stores entries durably and atomically. A batch that is not contiguous with the log or exceeds the WAL size
// goes directly to raft.db.
func (t *wal) StoreLogs(logs []*raft.Log) (err error) {
	t.writeMu.Lock()
	defer t.writeMu.Unlock()
	if err := t.dropUnacknowledged(); err != nil {
		return err
	}
	var group []byte
	for _, l := range logs {
		if group, err = appendEntry(group, l); err != nil {
			return err
		}
	}
	follow, err := t.contiguous(logs)
	if err != nil {
		return err
	}
	size := groupBytes(len(group))
	if !follow || t.offset+size > walBytes {
		if err := t.checkpoint(); err != nil {
			return err
		}
	}
	if !follow || size > walBytes {
		if err := t.store.StoreLogs(logs); err != nil {
			if follow { // only appends need cleanup; Raft never overwrites entries
				t.unacknowledgedFrom = logs[0].Index
				_ = t.dropUnacknowledged()
			}
			return err
		}
		return nil
	}
	if err := t.write(t.keys.sealGroup(t.id, t.offset, group), logs[len(logs)-1].Index); err != nil {
		// The write may be partly on disk. Force a checkpoint to invalidate it before anything is appended.
		t.offset = walBytes
		return err
	}
	t.offset += size
	t.pending.Store(t.pending.Load().extend(logs))
	return nil
}

func (t *wal) write(group []byte, last uint64) error {
	if _, err := t.file.WriteAt(group, t.offset); err != nil {
		return err
	}
	if err := datasync(t.file); err != nil || t.offset > 0 {
		return err
	}
	if err := t.mark.setSynced(last); err != nil {
		if before, lastErr := t.LastIndex(); lastErr == nil {
			_ = t.mark.set(before)
		}
		return err
	}
	return nil
}

// contiguous reports whether logs continues the log without gaps.
func (t *wal) contiguous(logs []*raft.Log) (bool, error) {
	last, err := t.LastIndex()
	if err != nil {
		return false, err
	}
	for _, l := range logs {
		if last != 0 && l.Index != last+1 {
			return false, nil
		}
		last = l.Index
	}
	return true, nil
}

// DeleteRange deletes the entries with indexes in [lowest, highest]. If any of them are still in the WAL, it
// checkpoints the WAL first.
func (t *wal) DeleteRange(lowest, highest uint64) error {
	if held := t.pending.Load(); held != nil && highest < held.first {
		return t.store.DeleteRange(lowest, highest) // compaction; does not block writes
	}
	t.writeMu.Lock()
	defer t.writeMu.Unlock()
	if err := errors.Join(t.dropUnacknowledged(), t.checkpoint()); err != nil {
		return err
	}
	return t.store.DeleteRange(lowest, highest)
}

// dropUnacknowledged deletes entries that a failed transaction may have left in raft.db. A bbolt transaction can be
// visible even though its final sync failed.
func (t *wal) dropUnacknowledged() error {
	if t.unacknowledgedFrom == 0 {
		return nil
	}
	last, err := t.store.LastIndex()
	if err == nil && last >= t.unacknowledgedFrom {
		err = t.store.DeleteRange(t.unacknowledgedFrom, last)
	}
	if err == nil {
		t.unacknowledgedFrom = 0
	}
	return err
}
