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
)

// maxCommandBytes bounds an encoded command, far below what slows Raft down.
const maxCommandBytes = 256 << 10

const opPropose = "cluster.Propose"

// Propose makes the command part of the log and returns its outcome once this node has applied it; View shows its effect
// then.
//
// An outcome that is refused comes back with an error of its kind. Otherwise errors are of kind Malformed or TooLarge (the
// command was not proposed), Conflict (the cluster is not finalised at the version that the command needs), NotLeader (no leader
// took it: it was not proposed) or LedgerUnavailable, which leaves it open whether the command was or will be applied.
//
// In a cluster of several nodes any of them may be asked. The command takes effect once, however often its entry had to be
// repeated within the deadline of ctx, five seconds when it has none. A command that takes a right away is answered when no node
// honours the right any more; Outcome.Fenced is how long that took.
func (n *Node) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	encoded, err := command.Encode(c)
	if err != nil {
		return command.Outcome{}, fault.Wrap(fault.Malformed, opPropose, "", err)
	}
	if len(encoded) > maxCommandBytes {
		return command.Outcome{}, fault.New(fault.TooLarge, opPropose,
			fmt.Sprintf("the change takes %d bytes, and at most %d are allowed", len(encoded), maxCommandBytes))
	}
	if err := n.checkCommandVersion(c); err != nil {
		return command.Outcome{}, err
	}
	var outcome command.Outcome
	if n.solo.Load() {
		outcome, err = n.commitSolo(ctx, encoded, state.RevokesPermissions(c))
	} else {
		outcome, err = n.replicate(ctx, encoded, state.RevokesPermissions(c))
	}
	if err != nil {
		return command.Outcome{}, err
	}
	return outcome, outcome.Err(opPropose)
}

func unavailable(err error) error {
	return fault.Wrap(fault.LedgerUnavailable, opPropose, "the change could not be made sure", err)
}

// stoppedErr returns why the node takes nothing any more, nil while it does.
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

// commitSolo seals an encoded command, has Raft commit it and returns what applying it gave. It is for a cluster of one: a command
// whose outcome is not known is not repeated. When another node was added meanwhile, its lease may be older than the entry: a
// fenced command is waited for as in replicate.
func (n *Node) commitSolo(ctx context.Context, encoded []byte, fenced bool) (command.Outcome, error) {
	if err := errors.Join(context.Cause(ctx), n.stoppedErr()); err != nil {
		return command.Outcome{}, unavailable(err)
	}
	data, err := n.fsm.keys.SealCommand(encoded)
	if err != nil {
		return command.Outcome{}, unavailable(err)
	}
	index, outcome, err := n.raftApply(ctx, data)
	if err != nil {
		return command.Outcome{}, n.raftError(err)
	}
	if !fenced || outcome.Refused != 0 || n.solo.Load() {
		return outcome, nil // nobody is added to Raft while solo is set, so nobody was before the entry
	}
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	return n.awaitFence(ctx, index, outcome)
}

// applyResult is the result of submitting an entry to Raft.
type applyResult struct {
	index    uint64
	response any
	err      error
}

// raftApply has Raft commit a sealed entry on this node, which must lead, and returns its index and what applying it gave. Errors of
// Raft come as they are.
func (n *Node) raftApply(ctx context.Context, data []byte) (uint64, command.Outcome, error) {
	done := make(chan applyResult, 1)
	// Neither handing an entry to Raft nor waiting for it can be given up, so both happen aside.
	go func() {
		n.proposalMu.RLock() // not while a backup is restored
		defer n.proposalMu.RUnlock()
		stop := n.watchdog.watch()
		f := n.raft.Apply(data, enqueueTimeout(ctx))
		err := n.futureError(f)
		stop(err)
		if err != nil {
			done <- applyResult{err: err}
			return
		}
		done <- applyResult{index: f.Index(), response: f.Response()} // an error of the state machine comes as a response too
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
			return 0, command.Outcome{}, fmt.Errorf("the state machine answered with a %T", r)
		}
	case <-ctx.Done():
		return 0, command.Outcome{}, context.Cause(ctx)
	}
}

// futureError waits for a Raft future. It returns raft.ErrRaftShutdown if Raft stops first, because queued requests are
// then never completed. Its futures have a field for that, which Raft sets for a few kinds only.
func (n *Node) futureError(f raft.Future) error {
	if v := reflect.Indirect(reflect.ValueOf(f)); v.Kind() == reflect.Struct {
		if ended := v.FieldByName("ShutdownCh"); ended.CanSet() {
			ended.Set(reflect.ValueOf(n.raftStopped))
		}
	}
	return f.Error()
}

// enqueueTimeout returns how long an entry may wait to be taken by Raft: until the context ends, without end when it does
// not.
func enqueueTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return max(time.Until(deadline), time.Millisecond)
}

// raftError gives an error of Raft its kind. Only where another node leads is it worth asking elsewhere.
func (n *Node) raftError(err error) error {
	if errors.Is(err, raft.ErrNotLeader) {
		if _, id := n.raft.LeaderWithID(); id != "" && id != raft.ServerID(n.cfg.NodeID) {
			return fault.Wrap(fault.NotLeader, opPropose, "another node leads", err)
		}
	}
	return unavailable(err)
}
