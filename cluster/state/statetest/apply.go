package statetest

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
)

// ApplyFunc has the signature of state.Apply. It is a parameter because importing package state would create an import
// cycle in that package's tests.
type ApplyFunc func(txn *memdb.Txn, index uint64, c command.Command) command.Outcome

// Apply encodes, decodes and applies commands as log entries 1, 2 and so on.
func Apply(t testing.TB, db *memdb.MemDB, apply ApplyFunc, commands ...command.Command) []command.Outcome {
	t.Helper()
	outcomes := make([]command.Outcome, len(commands))
	for i, c := range commands {
		decoded, err := command.Decode(Encoded(c))
		if err != nil {
			t.Fatal(err)
		}
		txn := db.Txn(true)
		outcomes[i] = apply(txn, uint64(i+1), decoded)
		txn.Commit()
	}
	return outcomes
}

// MustApply applies commands and fails the test if any is rejected.
func MustApply(t testing.TB, db *memdb.MemDB, apply ApplyFunc, commands ...command.Command) {
	t.Helper()
	for i, out := range Apply(t, db, apply, commands...) {
		if out.Refused != 0 {
			t.Fatalf("%T: got %+v, want success", commands[i], out)
		}
	}
}

func Encoded(c command.Command) []byte {
	data, err := command.Encode(c)
	if err != nil {
		panic(err)
	}
	return data
}

// Changed returns a copy of c modified by change.
func Changed[C command.Command](c C, change func(*C)) command.Command {
	change(&c)
	return c
}
