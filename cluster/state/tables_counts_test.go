package state

import (
	"testing"

	"cryptoserve/engine/record/command"
)

func TestDeferredCountsAreVisibleToQuotas(t *testing.T) {
	txn := New().Txn(true)
	defer txn.Abort()

	check := func(wantCurrent, wantStored int) {
		t.Helper()
		current := countRecords(txn, tableSecrets, "ten-a", "writer")
		stored := countRecords(txn.Snapshot(), tableSecrets, "ten-a", "writer")
		if current != wantCurrent || stored != wantStored {
			t.Fatalf("got a count of %d with %d stored, want %d with %d stored", current, stored, wantCurrent, wantStored)
		}
	}

	addToCounts(txn, tableSecrets, "ten-a", "writer", 1)
	for i := range 2 {
		DeferCounts(txn, command.PutSecret{})
		addToCounts(txn, tableSecrets, "ten-a", "writer", 1)
		check(2+i, 1)
	}

	DeferCounts(txn, command.Tick{})
	check(3, 3)

	addToCounts(txn, tableSecrets, "ten-a", "writer", -3)
	check(0, 0)
}
