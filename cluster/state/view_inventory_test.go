package state

import (
	"testing"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func TestKeyInventoryCoversEveryKind(t *testing.T) {
	db := New()
	inventory := func(table string, record any) keys.Inventory {
		txn := db.Txn(true)
		put(txn, table, record)
		txn.Commit()
		return NewView(db, 0).KeyInventory()
	}
	before := keys.Inventory{}
	for _, c := range []struct {
		table   string
		record  any
		missing int
	}{
		{tableVersions, &keys.Version{ID: "a", Tenant: "t", Context: "c", State: keys.Active}, 1},
		{tableVersions, &keys.Version{ID: "b", Tenant: "t", Context: "c", KeyName: "named", State: keys.Active}, 1},
		{tableVersions, &keys.Version{ID: "a", Tenant: "t", Context: "c", State: keys.Destroyed}, 0},
		{tableMasters, &keys.LegacyMaster{Number: 1, Tenant: "t", Wrapped: make([]byte, 40)}, 1},
		{tableLegacy, &keys.LegacyKey{Tenant: "t", KeyID: "1", Context: "c", Master: 1}, 1},
		{tableLegacy, &keys.LegacyKey{Tenant: "t", KeyID: "2", Context: "c", Master: 1}, 1},
		{tableMasterKeys, &entity.MasterKey{Generation: 2}, 0},
		{tableMasterKeys, &entity.MasterKey{Generation: 2, ActiveAt: 1}, 1},
		{tableCustodians, &entity.Custodians{ID: "ceremony"}, 1},
	} {
		after := inventory(c.table, c.record)
		if got := after.MissingFrom(before, nil); got != c.missing {
			t.Errorf("%+v: %d keys are missing from the earlier state, want %d", c.record, got, c.missing)
		}
		before = after
	}
	// A backup that holds a key only under a retired master key cannot bring it back.
	sealed := func(generation uint32) *keys.Version {
		return &keys.Version{ID: "s", Tenant: "t", Context: "c", State: keys.Active, Sealed: keys.Mark(generation)}
	}
	backedUp := inventory(tableVersions, sealed(2))
	if got := inventory(tableVersions, sealed(3)).MissingFrom(backedUp, map[uint32]bool{2: true}); got != 0 {
		t.Errorf("%d keys are missing after rewrapping", got)
	}
	retired := &entity.MasterKey{Generation: 2, ActiveAt: 1, RetiredAt: 2}
	if got := inventory(tableMasterKeys, retired).MissingFrom(backedUp, nil); got != 1 {
		t.Errorf("%d keys are missing after retiring", got)
	}
}
