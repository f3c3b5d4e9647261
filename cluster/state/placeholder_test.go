package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

func newPlaceholder() command.CreateContext {
	create := statetest.NewContext("ten-a", "default", statetest.KeyID("default", 1))
	create.Context.Placeholder, create.Context.SelfService = true, true
	return create
}

func TestConcurrentUsePreventsPlaceholderReplacement(t *testing.T) {
	for name, use := range map[string]command.Command{
		"granted":  statetest.NewApplication("ten-a", "app-early", "default"),
		"disabled": command.SetContextStatus{Tenant: "ten-a", Name: "default", Status: directory.Disabled},
	} {
		db := finalized(NewView(world(t), 0))
		mustApply(t, db, newPlaceholder(), use)
		change := command.ChangeContext{Context: newPlaceholder().Context}
		change.Context.Revision++
		replacement := change
		replacement.Context.Placeholder = false
		edit(db, func(txn *memdb.Txn) {
			if out := changeContext(txn, replacement); out.Refused != fault.Conflict {
				t.Errorf("%s: got %+v, want a conflict", name, out)
			}
		})
		mustApply(t, db, change)
	}
}

func TestPlaceholderDoesNotMakeLostKeySelfService(t *testing.T) {
	own := statetest.NewContext("ten-a", "default", statetest.KeyID("default", 2))
	own.Context.CreatedAt++
	base := NewView(world(t), 0)
	lost, current := finalized(base), finalized(base)
	mustApply(t, lost, own)
	mustApply(t, current, newPlaceholder())
	view := mustRestore(backupOf(lost), NewView(current, 0), 5000)
	if c := view.Tenant("ten-a").Context("default"); c.SelfService || c.Placeholder || !canDecrypt(view, &own.Version) {
		t.Errorf("got %+v", c)
	}
}
