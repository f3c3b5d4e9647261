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
	// walBytes is how much goes into raft.db at once: the write that finds the file full waits for that, 5 to 40 ms.
	walBytes = 1 << 20
)

// keyWALID is the record in raft.db that holds the id of the tail.
var keyWALID = []byte("Tail")

// wal is a log store with a write-ahead log file in front of raft.db. The file has its room from the beginning on, so
// what one call stores costs one sync; bbolt needs two. The entries are in memory too. When the file is full, when the
// end of the log is cut, and when the node is closed, they go into raft.db in one transaction, and the file begins anew
// under another id. A node that is closed has no such file.
//
// The mark is durable from the first group on. So a log that lost its tail ends before the mark, also after a power cut, and also for an older
// program, which does not know the file.
type wal struct {
	store  raft.LogStore // raft.db
	stable *stableStore  // there too
	mark   *highWaterMark
	keys   *Keys
	path   string

	pending atomic.Pointer[entryRun] // what is not in raft.db yet; nil for nothing

	writeMu            sync.Mutex // held by whoever changes the log or what is below
	file               *os.File   // nil before start
	id                 []byte
	offset             int64  // where the next group goes
	unacknowledgedFrom uint64 // from here on raft.db may hold what was not acknowledged; 0 for nothing
}

// replay finds what the tail of a node holds that was not closed. It changes nothing.
func (t *wal) replay() error {
	id, err := t.stable.Get(keyWALID)
	if errors.Is(err, errKeyNotFound) {
		return nil // the directory is new, or of an older program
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
			return nil // all of them went into raft.db, and a crash came before the new id
		}
		t.pending.Store(&entryRun{first: list[0].Index, list: list})
		last = list[len(list)-1].Index
	}
	if damaged {
		return Damaged(fmt.Sprintf("log entry %d", last+1), "its authentication code in the file "+walFile+" does not fit")
	}
	return nil
}

func damagedWAL(err error) error {
	return Damaged("the end of the Raft log (file "+walFile+")", err.Error())
}

// start lets the tail take entries. What it holds goes into raft.db before.
func (t *wal) start() error {
	f, err := os.OpenFile(t.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	t.file = f
	return errors.Join(t.clear(), atomicfile.SyncDir(filepath.Dir(t.path)))
}

// clear empties the tail and overwrites the file with zeros. That also gives it its room.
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

// flushAndMark begins the tail anew, so that the next group's mark is behind all that there is.
func (t *wal) flushAndMark() error {
	t.writeMu.Lock()
	defer t.writeMu.Unlock()
	return t.checkpoint()
}

// checkpoint puts what the tail holds into raft.db. Nothing in the file counts from then on.
func (t *wal) checkpoint() error {
	if t.id != nil && t.offset == 0 {
		return nil
	}
	t.offset = walBytes // until all of it has succeeded nothing may follow in the file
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

// close leaves a directory without a tail. When the disk has no room for that the file stays, and the next start reads it.
func (t *wal) close() error {
	if t.file == nil {
		return nil
	}
	if err := t.clear(); err != nil {
		return t.file.Close()
	}
	return errors.Join(t.file.Close(), os.Remove(t.path))
}

// FirstIndex returns the index of the oldest entry, 0 when there is none.
func (t *wal) FirstIndex() (uint64, error) {
	held := t.pending.Load() // before raft.db is asked, where they go
	first, err := t.store.FirstIndex()
	if first == 0 && held != nil {
		first = held.first
	}
	return first, err
}

// LastIndex returns the index of the newest entry, 0 when there is none.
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

// StoreLogs stores entries durably, all or none. What does not follow the newest entry, or is larger than the tail, goes into raft.db.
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
			if follow { // else it replaces some in the middle, which Raft does not do
				t.unacknowledgedFrom = logs[0].Index
				_ = t.dropUnacknowledged()
			}
			return err
		}
		return nil
	}
	if err := t.write(t.keys.sealGroup(t.id, t.offset, group), logs[len(logs)-1].Index); err != nil {
		// Nobody knows what of it is on the disk, so it must not count, and nothing may stand behind it.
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

// contiguous reports whether entries follow each other and the newest one.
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

// DeleteRange drops the entries from lowest to highest. They go from raft.db, so those in the tail come there first.
func (t *wal) DeleteRange(lowest, highest uint64) error {
	if held := t.pending.Load(); held != nil && highest < held.first {
		return t.store.DeleteRange(lowest, highest) // old ones, for which no write waits
	}
	t.writeMu.Lock()
	defer t.writeMu.Unlock()
	if err := errors.Join(t.dropUnacknowledged(), t.checkpoint()); err != nil {
		return err
	}
	return t.store.DeleteRange(lowest, highest)
}

// dropUnacknowledged removes what a transaction that failed may have left in raft.db all the same: its last sync comes when it counts already.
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
