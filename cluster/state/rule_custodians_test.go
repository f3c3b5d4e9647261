package state

import (
	"bytes"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

func TestSetCustodians(t *testing.T) {
	db := finalizedWorld(t)
	mustApply(t, db, statetest.NewCustodians("00000001", ""), statetest.NewCustodians("00000002", "00000001"))
	for name, c := range map[string]struct {
		how    func(*command.SetCustodians)
		refuse fault.Kind
	}{
		"replaces one that is gone": {func(c *command.SetCustodians) { c.Replaces = "00000001" }, fault.Conflict},
		"replaces none":             {func(c *command.SetCustodians) { c.Replaces = "" }, fault.Conflict},
		"no keys":                   {func(c *command.SetCustodians) { c.Custodians.Keys = nil }, fault.Malformed},
		"half a transfer":           {func(c *command.SetCustodians) { c.Custodians.Keys[0].Transfer.WrapSecret = nil }, fault.Malformed},
		"one share is enough":       {func(c *command.SetCustodians) { c.Custodians.Needed = 1 }, fault.Malformed},
		"more needed than there are": {func(c *command.SetCustodians) {
			c.Custodians.Needed, c.Custodians.Commitments = 4, make([][]byte, 4)
		}, fault.Malformed},
		"a commitment missing": {func(c *command.SetCustodians) { c.Custodians.Commitments = c.Custodians.Commitments[:1] }, fault.Malformed},
	} {
		next := statetest.NewCustodians("00000003", "00000002")
		c.how(&next)
		if out := applyAll(t, db, next)[0]; out.Refused != c.refuse {
			t.Errorf("%s: got %+v, want Refused %v", name, out, c.refuse)
		}
	}
	if got := NewView(db, 0).Custodians(); got.ID != "00000002" || got.Wrapped(1) == nil || got.Wrapped(2) != nil {
		t.Errorf("custodians: got %+v, want ID 00000002 with generation 1 wrapped but not 2", got)
	}
}

// TestSiteRestoreRestoresCustodians checks that a site restore takes the custodians from the backup, while an in-place
// restore keeps the current ones.
func TestSiteRestoreRestoresCustodians(t *testing.T) {
	db := finalizedWorld(t)
	mustApply(t, db, statetest.NewCustodians("00000001", ""))
	s, err := ReadBackup(bytes.NewReader(recordsOf(t, NewView(db, 7))), nil)
	if err != nil {
		t.Fatal(err)
	}
	for want, current := range map[string]*memdb.MemDB{"00000001": New(), "00000002": finalizedWorld(t)} {
		if want == "00000002" {
			mustApply(t, current, statetest.NewCustodians(want, ""))
		} else {
			mustApply(t, current, statetest.NewCluster())
		}
		if got := mustRestore(s, NewView(current, 3), 10).Custodians(); got == nil || got.ID != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}
