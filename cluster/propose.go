package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Limits on the size of an encoded command.
const (
	baseCommandBytes = 256 << 10
	// maxCommandBytes has room for one secret value, and keeps a new record below the 1 MiB that snapshots and backups
	// allow.
	maxCommandBytes = baseCommandBytes + entity.MaxSecretBytes
	// maxRestoreBytes is larger, because a restore only copies records.
	maxRestoreBytes = baseCommandBytes + state.ExtraStepBytes
)

// checkCommandSize rejects an encoded command that is too large.
func checkCommandSize(c command.Command, size int) error {
	limit := maxCommandBytes
	if size > limit && isRestore(c) {
		limit = maxRestoreBytes
	}

	if size <= limit {
		return nil
	}
	return fault.New(fault.TooLarge, opPropose,
		fmt.Sprintf("the write is %d bytes, which exceeds the limit of %d; split it into smaller requests", size, limit))
}

func isRestore(c command.Command) bool {
	inside, _ := state.Innermost(c)
	_, restores := inside.(command.RestoreRecords)
	return restores
}

const opPropose = "cluster.Propose"

// Propose commits a command and returns its outcome once this node has applied it, so View then reflects the command.
//
// A rejected command returns its outcome together with Outcome.Err. Other errors have these kinds:
//
//   - Malformed or TooLarge: the command was not proposed.
//   - Conflict: the cluster is not finalized at the protocol version that the command needs, or memory is full.
//   - NotLeader: no leader accepted the command, and nothing changed.
//   - LedgerUnavailable: the command may or may not be applied.
//
// Any node can propose. The command is applied at most once, however often it is retried before ctx's deadline (ten
// seconds by default). A command that revokes a permission returns only when no node honors that permission, which may
// be up to a lease after that deadline. Outcome.Fenced is the time spent waiting. If ctx has a command.Trace, it receives
// the command's writes.
func (n *Node) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	encoded, err := command.Encode(c)
	if err != nil {
		return command.Outcome{}, fault.Wrap(fault.Malformed, opPropose, "", err)
	}
	if err := checkCommandSize(c, len(encoded)); err != nil {
		return command.Outcome{}, err
	}
	if err := n.checkCommandVersion(c); err != nil {
		return command.Outcome{}, err
	}
	if n.cfg.MemoryFull != nil && n.cfg.MemoryFull() && growsState(c) {
		return memoryRejection, memoryRejection.Err(opPropose)
	}

	// Decoding is stricter than encoding, and a log entry that cannot be decoded would stop every node permanently.
	_, inside, err := command.DecodeUnwrapped(encoded)
	if err != nil {
		return command.Outcome{}, fault.Wrap(fault.Malformed, opPropose, "", err)
	}
	fenced := state.RevokesPermissions(inside)

	var outcome command.Outcome
	if n.solo.Load() {
		outcome, err = n.commitSolo(ctx, encoded, fenced)
	} else {
		outcome, err = n.replicate(ctx, encoded, fenced)
	}
	if err != nil {
		return command.Outcome{}, err
	}

	if n.solo.Load() && n.View().AwaitsRenewal() { // a node without a network has no loop that would notice
		_ = n.startPendingHistories(ctx) // on failure, the next write tries again
	}
	return outcome, outcome.Err(opPropose)
}

func unavailable(err error) error {
	return fault.Wrap(fault.LedgerUnavailable, opPropose, "the write could not be confirmed and may or may not "+
		"have been applied; check the result before retrying", err)
}

// stoppedErr returns why the node has stopped, or nil if it is running.
func (n *Node) stoppedErr() error {
	if err := n.fsm.failure(); err != nil {
		return err
	}
	select {
	case <-n.closed:
		return ErrClosed
	default:
		return nil
	}
}

// commitSolo encrypts and commits a command in a single-node cluster. It does not retry if the outcome is unknown.
//
// The "fenced" argument is true if the command revokes a permission. A second node may have been added during the
// commit and may still serve from the older state. In that case, commitSolo waits until that node has applied the
// command or lost its lease.
func (n *Node) commitSolo(ctx context.Context, encoded []byte, fenced bool) (command.Outcome, error) {
	if err := errors.Join(context.Cause(ctx), n.stoppedErr()); err != nil {
		return command.Outcome{}, unavailable(err)
	}
	if err := n.startPendingHistories(ctx); err != nil {
		return command.Outcome{}, n.raftError(err)
	}
	data, err := n.fsm.keys.SealCommand(encoded)
	if err != nil {
		return command.Outcome{}, unavailable(err)
	}
	defer n.fsm.tracer.watch(ctx, data)()
	index, outcome, err := n.raftApply(ctx, data)
	if err != nil {
		return command.Outcome{}, n.raftError(err)
	}
	if !fenced || outcome.Refused != 0 || n.solo.Load() {
		return outcome, nil // still the only node, so there is no peer to wait for
	}
	return n.awaitFence(ctx, index, outcome)
}

// applyResult is the result of submitting an entry to Raft.
type applyResult struct {
	index    uint64
	response any
	err      error
}

// raftApply commits an encrypted entry on this node, which must be the leader, and returns its index and outcome. Raft
// errors are returned unwrapped.
func (n *Node) raftApply(ctx context.Context, data []byte) (uint64, command.Outcome, error) {
	done := make(chan applyResult, 1)
	// Raft's Apply and its future cannot be canceled, so both run in a goroutine.
	go func() {
		stop := n.watchdog.watch()
		f := n.raft.Apply(data, enqueueTimeout(ctx))
		err := n.futureError(f)
		stop(err)
		if err != nil {
			done <- applyResult{err: err}
			return
		}
		done <- applyResult{index: f.Index(), response: f.Response()} // state machine errors also arrive as a response
	}()
	select {
	case e := <-done:
		if e.err != nil {
			return 0, command.Outcome{}, e.err
		}
		switch r := e.response.(type) {
		case command.Outcome:
			return e.index, r, nil
		case error:
			return 0, command.Outcome{}, r
		default:
			return 0, command.Outcome{}, fmt.Errorf("unexpected state machine response of type %T", r)
		}
	case <-ctx.Done():
		return 0, command.Outcome{}, context.Cause(ctx)
	}
}

// futureError waits for a Raft future. If Raft stops first, queued requests are never completed, so it returns
// raft.ErrRaftShutdown. Futures have a ShutdownCh field for this purpose, but Raft sets the field on only a few types,
// so futureError sets it by reflection.
func (n *Node) futureError(f raft.Future) error {
	if v := reflect.Indirect(reflect.ValueOf(f)); v.Kind() == reflect.Struct {
		if ended := v.FieldByName("ShutdownCh"); ended.CanSet() {
			ended.Set(reflect.ValueOf(n.raftStopped))
		}
	}
	return f.Error()
}

// enqueueTimeout returns the time left until ctx's deadline, or 0 (no timeout) if it has none.
func enqueueTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return max(time.Until(deadline), time.Millisecond)
}

// raftError converts a Raft error to a fault. It returns NotLeader only if another node is known to be the leader.
func (n *Node) raftError(err error) error {
	if errors.Is(err, raft.ErrNotLeader) {
		if _, id := n.raft.LeaderWithID(); id != "" && id != raft.ServerID(n.cfg.NodeID) {
			return fault.Wrap(fault.NotLeader, opPropose, "another node is the leader; retry", err)
		}
	}
	return unavailable(err)
}
