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
	tailFile = "tail"
	// tailBytes is how much goes into raft.db at once: the write that finds the file full waits for that, 5 to 40 ms.
	tailBytes = 1 << 20
)

// keyTail is the record in raft.db that holds the id of the tail.
var keyTail = []byte("Tail")

// tail is a log whose newest entries stand in a file in front of raft.db. The file has its room from the beginning on, so what one call stores
// costs one sync; bbolt needs two. The entries are in memory too. When the file is full, when the end of the log is cut, and when the node is
// closed, they go into raft.db in one transaction, and the file begins anew under another id. A node that is closed has no such file.
//
// The mark is durable from the first group on. So a log that lost its tail ends before the mark, also after a power cut, and also for an older
// program, which does not know the file.
type tail struct {
	store   raft.LogStore // raft.db
	records *stableStore  // there too
	mark    *mark
	keys    *Keys
	path    string

	held atomic.Pointer[entries] // what is not in raft.db yet; nil for nothing

	writing sync.Mutex // held by whoever changes the log or what is below
	file    *os.File   // nil before start
	id      []byte
	at      int64  // where the next group goes
	doubt   uint64 // from here on raft.db may hold what was not acknowledged; 0 for nothing
}

// read finds what the tail of a node holds that was not closed. It changes nothing.
func (t *tail) read() error {
	id, err := t.records.Get(keyTail)
	if errors.Is(err, errKeyNotFound) {
		return nil // the directory is new, or of an older program
	} else if err != nil {
		return err
	}
	b, err := os.ReadFile(t.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return damagedTail(err)
	}
	list, damaged, err := t.keys.readGroups(id, b)
	if err != nil {
		return damagedTail(err)
	}
	last, err := t.store.LastIndex()
	if err != nil {
		return err
	}
	if len(list) > 0 {
		if list[0].Index <= last {
			return nil // all of them went into raft.db, and a crash came before the new id
		}
		t.held.Store(&entries{first: list[0].Index, list: list})
		last = list[len(list)-1].Index
	}
	if damaged {
		return Damaged(fmt.Sprintf("log entry %d", last+1), "its authentication code in the file "+tailFile+" does not fit")
	}
	return nil
}

func damagedTail(err error) error {
	return Damaged("the end of the Raft log (file "+tailFile+")", err.Error())
}

// start lets the tail take entries. What it holds goes into raft.db before.
func (t *tail) start() error {
	f, err := os.OpenFile(t.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	t.file = f
	return errors.Join(t.clear(), atomicfile.SyncDir(filepath.Dir(t.path)))
}

// clear empties the tail and overwrites the file with zeros. That also gives it its room.
func (t *tail) clear() error {
	t.writing.Lock()
	defer t.writing.Unlock()
	if err := t.renew(); err != nil {
		return err
	}
	if _, err := t.file.WriteAt(make([]byte, tailBytes), 0); err != nil {
		return err
	}
	return t.file.Sync()
}

// move begins the tail anew, so that the next group's mark is behind all that there is.
func (t *tail) move() error {
	t.writing.Lock()
	defer t.writing.Unlock()
	return t.renew()
}

// renew puts what the tail holds into raft.db. Nothing in the file counts from then on.
func (t *tail) renew() error {
	if t.id != nil && t.at == 0 {
		return nil
	}
	t.at = tailBytes // until all of it has succeeded nothing may follow in the file
	if held := t.held.Load(); held != nil {
		logs := make([]*raft.Log, len(held.list))
		for i := range held.list {
			logs[i] = &held.list[i]
		}
		if err := t.store.StoreLogs(logs); err != nil {
			return err
		}
	}
	id := make([]byte, tailIDBytes)
	_, _ = rand.Read(id) // never fails
	if err := t.records.Set(keyTail, id); err != nil {
		return err
	}
	t.id, t.at = id, 0
	t.held.Store(nil)
	return nil
}

// close leaves a directory without a tail. When the disk has no room for that the file stays, and the next start reads it.
func (t *tail) close() error {
	if t.file == nil {
		return nil
	}
	if err := t.clear(); err != nil {
		return t.file.Close()
	}
	return errors.Join(t.file.Close(), os.Remove(t.path))
}

// FirstIndex returns the index of the oldest entry, 0 when there is none.
func (t *tail) FirstIndex() (uint64, error) {
	held := t.held.Load() // before raft.db is asked, where they go
	first, err := t.store.FirstIndex()
	if first == 0 && held != nil {
		first = held.first
	}
	return first, err
}

// LastIndex returns the index of the newest entry, 0 when there is none.
func (t *tail) LastIndex() (uint64, error) {
	if held := t.held.Load(); held != nil {
		return held.last(), nil
	}
	return t.store.LastIndex()
}

// GetLog reads an entry.
func (t *tail) GetLog(index uint64, l *raft.Log) error {
	if known := t.held.Load().get(index); known != nil {
		*l = *known
		return nil
	}
	return t.store.GetLog(index, l)
}

// StoreLog stores one entry.
func (t *tail) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// StoreLogs stores entries durably, all or none. What does not follow the newest entry, or is larger than the tail, goes into raft.db.
func (t *tail) StoreLogs(logs []*raft.Log) (err error) {
	t.writing.Lock()
	defer t.writing.Unlock()
	if err := t.settle(); err != nil {
		return err
	}
	var group []byte
	for _, l := range logs {
		if group, err = appendEntry(group, l); err != nil {
			return err
		}
	}
	follow, err := t.follow(logs)
	if err != nil {
		return err
	}
	size := groupBytes(len(group))
	if !follow || t.at+size > tailBytes {
		if err := t.renew(); err != nil {
			return err
		}
	}
	if !follow || size > tailBytes {
		if err := t.store.StoreLogs(logs); err != nil {
			if follow { // else it replaces some in the middle, which Raft does not do
				t.doubt = logs[0].Index
				_ = t.settle()
			}
			return err
		}
		return nil
	}
	if err := t.write(t.keys.sealGroup(t.id, t.at, group), logs[len(logs)-1].Index); err != nil {
		// Nobody knows what of it is on the disk, so it must not count, and nothing may stand behind it.
		t.at = tailBytes
		return err
	}
	t.at += size
	t.held.Store(t.held.Load().with(logs))
	return nil
}

func (t *tail) write(group []byte, last uint64) error {
	if _, err := t.file.WriteAt(group, t.at); err != nil {
		return err
	}
	if err := datasync(t.file); err != nil || t.at > 0 {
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

// follow reports whether entries follow each other and the newest one.
func (t *tail) follow(logs []*raft.Log) (bool, error) {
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
func (t *tail) DeleteRange(lowest, highest uint64) error {
	if held := t.held.Load(); held != nil && highest < held.first {
		return t.store.DeleteRange(lowest, highest) // old ones, for which no write waits
	}
	t.writing.Lock()
	defer t.writing.Unlock()
	if err := errors.Join(t.settle(), t.renew()); err != nil {
		return err
	}
	return t.store.DeleteRange(lowest, highest)
}

// settle removes what a transaction that failed may have left in raft.db all the same: its last sync comes when it counts already.
func (t *tail) settle() error {
	if t.doubt == 0 {
		return nil
	}
	last, err := t.store.LastIndex()
	if err == nil && last >= t.doubt {
		err = t.store.DeleteRange(t.doubt, last)
	}
	if err == nil {
		t.doubt = 0
	}
	return err
}
