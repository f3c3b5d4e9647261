package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// compactTrailingLogs is how many entries stay in the log behind the snapshot of a compaction. One has to stay: a log without any
// looks like one that lost its end. It is newer than the entry that removed a key, and so than the one that brought it.
const compactTrailingLogs = 1

// Compact removes from this node's disk what destroyed keys left there: a snapshot of the state as it is now takes the place of
// all entries before it and of all older snapshots, and the pages of the database that are free afterwards are overwritten with
// zeros. It does nothing when no key was destroyed since the last time. It may run while entries are proposed; Raft waits for
// milliseconds. With millions of imported keys it takes minutes: when ctx ends before, it goes on by itself.
//
// What the node cannot reach stays: blocks that the file system or the disk itself has put aside, and backups until they end.
// All of it is sealed under the storage key, which only the token derives.
func (n *Node) Compact(ctx context.Context) error {
	if n.fsm.pendingPurges.Load() == 0 {
		return nil
	}
	release, err := n.lockSnapshots(ctx)
	if err != nil {
		return fmt.Errorf("cluster: remove destroyed keys: %w", err)
	}
	done := make(chan error, 1)
	go func() { // which close waits for
		defer release()
		done <- n.purgeDestroyedKeys()
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("cluster: remove destroyed keys: %w", err)
	}
	return nil
}

func (n *Node) purgeDestroyedKeys() error {
	seen := n.fsm.pendingPurges.Load()
	err := n.compact(n.ctx)
	if err == nil {
		n.fsm.pendingPurges.Add(-seen) // what was removed meanwhile stays counted
	}
	return err
}

func (n *Node) compact(ctx context.Context) error {
	if err := n.snapshotAndTruncate(ctx, compactTrailingLogs); err != nil {
		return err
	}
	return n.storage.Shred(ctx)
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

// snapshotAndTruncate takes a snapshot and leaves at most trailing entries in the log before it. Who calls it holds the
// snapshots.
func (n *Node) snapshotAndTruncate(ctx context.Context, trailing uint64) (err error) {
	original := n.raft.ReloadableConfig()
	short := original
	short.TrailingLogs = trailing
	if err := n.raft.ReloadConfig(short); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.raft.ReloadConfig(original)) }()
	return n.snapshot(ctx)
}

// snapshot takes a snapshot, which shortens the log. Raft cannot cancel one.
func (n *Node) snapshot(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- n.futureError(n.raft.Snapshot()) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(snapshotTimeout):
		return fmt.Errorf("the snapshot was not taken within %v", snapshotTimeout)
	}
}

// snapshotTimeout bounds the wait for a snapshot. One with millions of imported keys takes minutes on a busy machine.
const snapshotTimeout = 10 * time.Minute
