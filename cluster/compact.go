package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// compactTrailingLogs is the number of log entries that Compact keeps. One entry must remain, because the startup check
// would mistake an empty log for a truncated one. The remaining entry cannot contain a destroyed key, because it was
// written after the destruction.
const compactTrailingLogs = 1

// Compact purges destroyed keys from this node's disk. It replaces the log and all older snapshots with a new snapshot
// and overwrites the free database pages with zeros. It does nothing if no key was destroyed since the last call.
// Proposals may run concurrently and are delayed by milliseconds. With millions of imported keys it takes minutes, and
// it continues in the background if ctx is canceled.
//
// Compact cannot erase blocks that the file system or device has remapped, or existing backups. That data remains
// encrypted under keys that only the HSM can derive.
func (n *Node) Compact(ctx context.Context) error {
	if n.fsm.pendingPurges.Load() == 0 {
		return nil
	}
	release, err := n.lockSnapshots(ctx)
	if err != nil {
		return fmt.Errorf("cluster: purge destroyed keys: %w", err)
	}
	done := make(chan error, 1)
	go func() { // close waits for this goroutine
		defer release()
		done <- n.purgeDestroyedKeys()
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("cluster: purge destroyed keys: %w", err)
	}
	return nil
}

func (n *Node) purgeDestroyedKeys() error {
	seen := n.fsm.pendingPurges.Load()
	err := n.compact(n.ctx)
	if err == nil {
		n.fsm.pendingPurges.Add(-seen) // keys destroyed in the meantime stay pending
	}
	return err
}

func (n *Node) compact(ctx context.Context) error {
	// A follower that lacks a truncated entry must install the snapshot, which ends its lease.
	if n.isLeader() && !n.solo.Load() {
		n.fsm.snapshotDelay.Store(int64(n.cfg.timing().election))
		defer n.fsm.snapshotDelay.Store(0)
	}

	if err := n.snapshotAndTruncate(ctx, compactTrailingLogs); err != nil {
		return err
	}
	return n.storage.Shred(ctx)
}

// awaitSnapshotDelay returns early if the node is closed, which also aborts the snapshot.
func (f *fsm) awaitSnapshotDelay() {
	delay := time.Duration(f.snapshotDelay.Load())
	if delay == 0 {
		return
	}

	select {
	case <-time.After(delay):
	case <-f.closed:
	}
}

// lockSnapshots acquires the lock that serializes snapshotAndTruncate, which can take minutes.
func (n *Node) lockSnapshots(ctx context.Context) (release func(), err error) {
	select {
	case n.snapshotLock <- struct{}{}:
		return func() { <-n.snapshotLock }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// snapshotAndTruncate takes a snapshot and truncates the log. The "trailing" argument is the maximum number of entries
// to keep before the snapshot. The caller must hold the lock from lockSnapshots.
func (n *Node) snapshotAndTruncate(ctx context.Context, trailing uint64) error {
	keep := func(entries uint64) error {
		return n.reloadRaft(func(config *raft.ReloadableConfig) { config.TrailingLogs = entries })
	}

	original := n.raft.ReloadableConfig().TrailingLogs
	if err := keep(trailing); err != nil {
		return err
	}

	err := n.snapshot(ctx)
	return errors.Join(err, keep(original))
}

// snapshot takes a snapshot and compacts the log. If ctx is canceled, the snapshot continues.
func (n *Node) snapshot(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- n.futureError(n.raft.Snapshot()) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
