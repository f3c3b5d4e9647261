package replaytest

import (
	"fmt"
	"runtime/debug"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// historySince is the protocol version from which a state has a history record.
const historySince = 5

var emptyState = state.New()

// Result is the effect of a step.
type Result struct {
	State   *memdb.MemDB
	Outcome command.Outcome
	Changes memdb.Changes
}

// Load returns the state in a snapshot.
func Load(snapshot []byte) (*memdb.MemDB, error) {
	db := emptyState.Snapshot()
	txn := db.Txn(true)
	defer txn.Commit()

	_, err := state.DecodeItems(txn, snapshot)
	return db, err
}

// Apply applies the step's command to a copy of a state, at the step's protocol version.
func (s Step) Apply(before *memdb.MemDB) (Result, error) {
	return s.apply(before, true)
}

// Probe is like Apply, but neither adds nor removes the history record, which stamps every write. Its results at two
// protocol versions therefore differ only if a rule checks the version.
func (s Step) Probe(before *memdb.MemDB) (Result, error) {
	return s.apply(before, false)
}

func (s Step) apply(before *memdb.MemDB, adjustHistory bool) (result Result, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()

	c, err := command.Decode(s.Command)
	if err != nil {
		return Result{}, err
	}

	db := before.Snapshot()
	txn := db.Txn(true)
	defer txn.Commit()
	if err := setVersion(txn, s.Version, adjustHistory); err != nil {
		return Result{}, err
	}

	txn.TrackChanges()
	outcome := state.Apply(txn, s.Index, c)
	return Result{State: db, Outcome: outcome, Changes: txn.Changes()}, nil
}

// setVersion puts the cluster, if there is one, at a protocol version. The recorded digests depend on what it writes.
func setVersion(txn *memdb.Txn, version uint32, adjustHistory bool) error {
	cluster := state.ViewInTxn(txn, 0).Cluster()
	if cluster == nil {
		return nil
	}

	next := *cluster
	if next.ProtocolVersion() != version {
		next.CommandVersion = version
		if err := txn.Insert("cluster", &next); err != nil {
			return err
		}
	}

	if !adjustHistory {
		return nil
	}
	return setHistory(txn, next)
}

// setHistory adds or removes the history record, as the cluster's protocol version requires.
func setHistory(txn *memdb.Txn, cluster entity.Cluster) error {
	history, err := txn.First("history", "id")
	if err != nil {
		return err
	}

	required := cluster.ProtocolVersion() >= historySince
	if required == (history != nil) {
		return nil
	}
	if !required {
		return txn.Delete("history", history)
	}

	scratch := emptyState.Snapshot().Txn(true)
	defer scratch.Abort()
	state.Apply(scratch, 1, command.CreateCluster{Cluster: cluster})
	history, err = scratch.First("history", "id")
	if err != nil {
		return err
	}
	return txn.Insert("history", history)
}
