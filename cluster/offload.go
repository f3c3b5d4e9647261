package cluster

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/go-memdb"
	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
)

// Most keys of imported deployments lie in the newest snapshot in place of memory: state/legacykeys.go. They get there with each snapshot, and a
// snapshot is taken when too many are in memory.
const (
	// offloadMinKeys is the number of imported keys from which they are offloaded to disk.
	offloadMinKeys = 1000
	// unloadBatchSize is how many keys leave the memory at once: entries wait about a millisecond for them.
	unloadBatchSize = 500
	// A snapshot is taken when the keys that came or changed since the last one are an eighth of all, so that what an import writes stays a small
	// multiple of it; or when no more came for offloadIdleDelay, which is longer than the pauses of whoever seals keys anew. Fewer than offloadMinNewKeys may stay.
	offloadMinNewKeys     = offloadMinKeys
	offloadNewKeysDivisor = 8
	offloadIdleDelay      = 10 * time.Minute
	offloadCheckInterval  = 5 * time.Second
	// offloadRetryDelay is how long a node waits after a snapshot that failed, as on a full disk.
	offloadRetryDelay = 5 * time.Minute
	// offloadTrailingLogs is how many entries stay in the log behind that snapshot. Those of an import have a quarter of a megabyte each, which every
	// start reads.
	offloadTrailingLogs = 64
	// verifyTimeDivisor limits the share of time that a node spends reading its offloaded keys after a start, to find
	// damage before a key is needed.
	verifyTimeDivisor = 10
)

// readSnapshot returns the state in a snapshot and the index of the last entry in it. Nothing of a snapshot that is not whole is returned.
func (f *fsm) readSnapshot(r io.ReadCloser) (*memdb.MemDB, uint64, error) {
	if wrapped, ok := r.(raft.ReadCloserWrapper); ok {
		r = wrapped.WrappedReadCloser()
	}
	file, ok := r.(*storage.SnapshotFile)
	if !ok {
		return readState(f.keys, r)
	}
	db := state.New()
	txn := db.Txn(true)
	defer txn.Abort()
	records := state.NewLoader(txn)
	applied, frames, err := file.Load(records)
	if err != nil {
		return nil, 0, err
	}
	records.AttachFrames(frames, f.failOnDiskKeyError)
	txn.Commit()
	return db, applied, nil
}

// failOnDiskKeyError stops the state machine when a key on the disk cannot be read. What an entry may have made of that does not count.
func (f *fsm) failOnDiskKeyError(err error) {
	f.diskKeyErr.Store(&err)
	if f.stop != nil {
		f.stop(err)
		return
	}
	f.fail(err)
}

// offloadKeys frees the memory of the keys that a snapshot holds.
func (f *fsm) offloadKeys(id string, s *fsmSnapshot) error {
	if f.disk == nil || s.view.CountLegacyKeys() < offloadMinKeys && !s.view.HasDiskKeys() {
		return nil
	}
	records := state.NewLoader(nil)
	frames, err := f.loadWrittenSnapshot(id, records)
	if err != nil && !errors.Is(err, ErrClosed) {
		// What cannot be read must not be the newest snapshot at the next start: the log and the one before have everything.
		return errors.Join(err, f.disk.DropSnapshot(id))
	}
	if err != nil {
		return err
	}
	moved := f.updateLayout(s.db, func(txn *memdb.Txn) { records.SwitchFrames(txn, s.view, frames, f.failOnDiskKeyError) })
	for part := range slices.Chunk(s.view.LegacyKeysInMemory(), unloadBatchSize) {
		moved = moved && f.updateLayout(s.db, func(txn *memdb.Txn) { state.Unload(txn, part) })
	}
	// Whoever keeps a view from before holds these keys in memory, or the file of an older snapshot: with a new epoch they take a new one.
	f.epoch.Add(1)
	f.markedViews.clear()
	return nil
}

// loadWrittenSnapshot has a Loader read a snapshot of this disk.
func (f *fsm) loadWrittenSnapshot(id string, records *state.Loader) (*storage.LazyFrames, error) {
	_, r, err := f.disk.Snapshots().Open(id)
	if err != nil {
		return nil, err
	}
	file := r.(*storage.SnapshotFile)
	_, frames, err := file.Load(cancelableLoader{records, f})
	return frames, errors.Join(err, file.Close())
}

// cancelableLoader is a Loader that ends when the node is closed.
type cancelableLoader struct {
	*state.Loader
	fsm *fsm
}

// LoadFrame is Loader.LoadFrame, but fails once the state machine is closed.
func (u cancelableLoader) LoadFrame(encoded []byte) (records uint64, leave bool, err error) {
	if err := u.fsm.checkOpen(); err != nil {
		return 0, false, err
	}
	return u.Loader.LoadFrame(encoded)
}

// updateLayout changes where records are stored, between log entries, unless db has been replaced by a restore.
func (f *fsm) updateLayout(db *memdb.MemDB, how func(*memdb.Txn)) bool {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	if f.db != db {
		return false
	}
	txn := db.Txn(true)
	how(txn)
	if f.diskKeyErr.Load() != nil {
		txn.Abort()
		return false
	}
	txn.Commit()
	f.view.Store(state.NewView(db, f.view.Load().Applied()))
	return true
}

// offloadLoop takes a snapshot when too many keys of imported deployments are in memory. First it reads those that are not.
func (n *Node) offloadLoop() {
	n.verifyDiskKeys()
	before, since := int64(0), time.Now()
	for n.sleep(n.ctx, offloadCheckInterval) {
		now := n.fsm.newLegacyKeys.Load()
		if now != before {
			before, since = now, time.Now()
		}
		if now < offloadMinNewKeys || now < int64(n.View().CountLegacyKeys()/offloadNewKeysDivisor) && time.Since(since) < offloadIdleDelay {
			continue
		}
		if err := n.snapshotForOffload(); err != nil && n.ctx.Err() == nil {
			if n.cfg.Log != nil {
				n.cfg.Log.Warn("imported keys stay in memory: no snapshot could be taken", "error", err)
			}
			n.sleep(n.ctx, offloadRetryDelay)
		}
	}
}

func (n *Node) snapshotForOffload() error {
	release, err := n.lockSnapshots(n.ctx)
	if err != nil {
		return err
	}
	defer release()
	return n.snapshotAndTruncate(n.ctx, offloadTrailingLogs)
}

func (n *Node) verifyDiskKeys() {
	began := time.Now()
	n.View().VerifyDiskKeys(func() bool {
		on := n.sleep(n.ctx, (verifyTimeDivisor-1)*time.Since(began))
		began = time.Now()
		return on
	})
}
