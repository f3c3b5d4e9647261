package cluster

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/storage"
)

// To save memory, most imported keys are offloaded: they are read on demand from the latest snapshot file (see
// state/tables_legacykeys.go). After a snapshot is written, the imported keys that it contains are evicted from memory. The
// node takes a snapshot when too many imported keys are in memory.
const (
	// offloadMinKeys is the number of imported keys at which offloading begins.
	offloadMinKeys = 1000
	// unloadBatchSize is the number of imported keys evicted from memory per transaction. Each transaction delays the
	// application of log entries by about 1 ms.
	unloadBatchSize = 500
	// These constants decide when a snapshot is taken to move imported keys from memory to disk. At least
	// offloadMinNewKeys keys must have been added or changed since the last snapshot. In addition, one of the following
	// must hold:
	//
	//   - Those keys are at least an eighth of all imported keys. This bounds how often a large import rewrites the
	//     snapshot.
	//   - No key has changed for offloadIdleDelay. The delay is longer than the pauses that occur while keys are
	//     being re-encrypted under a new master key.
	offloadMinNewKeys     = offloadMinKeys
	offloadNewKeysDivisor = 8
	offloadIdleDelay      = 10 * time.Minute
	offloadCheckInterval  = 5 * time.Second
	// offloadRetryDelay is the delay after a failed snapshot, for example on a full disk.
	offloadRetryDelay = 5 * time.Minute
	// offloadTrailingLogs is the number of log entries kept after a snapshot that moves imported keys to disk. It is
	// small because the entries of a key import are 256 KiB each, and the whole log is read at every start.
	offloadTrailingLogs = 64
	// After a start, the node reads all imported keys on disk in the background, to find corruption before a key is
	// needed. It spends at most 1/verifyTimeDivisor of the elapsed time on this.
	verifyTimeDivisor = 10
)

// readSnapshot returns the state in a snapshot and its last applied index. An incomplete snapshot is an error.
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

// failOnDiskKeyError stops the state machine when an imported key cannot be read from disk. The current batch is
// discarded.
func (f *fsm) failOnDiskKeyError(err error) {
	f.diskKeyErr.Store(&err)
	if f.stop != nil {
		f.stop(err)
		return
	}
	f.fail(err)
}

// offloadKeys evicts from memory the imported keys that a new snapshot contains.
func (f *fsm) offloadKeys(id string, s *fsmSnapshot) error {
	if f.disk == nil || s.view.CountLegacyKeys() < offloadMinKeys && !s.view.HasDiskKeys() {
		return nil
	}
	records := state.NewLoader(nil)
	frames, err := f.loadWrittenSnapshot(id, records)
	if err != nil && !errors.Is(err, ErrClosed) {
		// Drop the unreadable snapshot so that the next start does not load it. The log and the previous snapshot are
		// complete.
		return errors.Join(err, f.disk.DropSnapshot(id))
	}
	if err != nil {
		return err
	}
	moved := f.updateLayout(s.db, func(txn *memdb.Txn) { records.SwitchFrames(txn, s.view, frames, f.failOnDiskKeyError) })
	for part := range slices.Chunk(s.view.LegacyKeysInMemory(), unloadBatchSize) {
		moved = moved && f.updateLayout(s.db, func(txn *memdb.Txn) { state.Unload(txn, part) })
	}
	// Older views of the state keep the evicted keys in memory or keep the previous snapshot file open. Advancing the
	// epoch counter makes callers drop the views that they have cached.
	f.epoch.Add(1)
	f.markedViews.clear()
	return nil
}

// loadWrittenSnapshot reads a local snapshot into the given Loader.
func (f *fsm) loadWrittenSnapshot(id string, records *state.Loader) (*storage.LazyFrames, error) {
	_, r, err := f.disk.Snapshots().Open(id)
	if err != nil {
		return nil, err
	}
	file := r.(*storage.SnapshotFile)
	_, frames, err := file.Load(cancelableLoader{records, f})
	return frames, errors.Join(err, file.Close())
}

// cancelableLoader is a Loader that aborts when the node is closed.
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

// updateLayout runs the given function in a transaction that moves records between memory and disk without changing
// their content. It returns false and changes nothing if a snapshot has replaced db or an imported key could not be
// read from disk.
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

// offloadLoop verifies the imported keys on disk once, then takes a snapshot whenever too many are in memory.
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
				n.cfg.Log.Warn("failed to offload imported keys to a snapshot", "error", err)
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
