package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func newDefaultContext() command.CreateContext {
	create := statetest.NewContext("ten-a", "default", statetest.KeyID("default", 1))
	create.Context.SelfService = true
	return create
}

func TestDefaultIsPendingOnlyOnce(t *testing.T) {
	before := finalized(NewView(world(t), 0))
	edit(before, func(txn *memdb.Txn) {
		amend(txn, tableTenants, tenantA(before).Record(), func(n *entity.Tenant) { n.DefaultPending = true })
	})
	mustApply(t, before, statetest.NewContext("ten-a", "unrelated", statetest.KeyID("unrelated", 1)))
	if !tenantA(before).Record().DefaultPending {
		t.Fatal("another context cleared the flag")
	}
	after := finalized(NewView(before, 0))
	mustApply(t, after, newDefaultContext())
	for name, view := range map[string]*View{
		"created":      NewView(after, 0),
		"older backup": mustRestore(backupOf(before), NewView(after, 0), 5000),
		"newer backup": mustRestore(backupOf(after), NewView(before, 0), 5000),
	} {
		if view.Tenant("ten-a").Record().DefaultPending {
			t.Errorf("%s: still pending", name)
		}
	}
}

func TestDefaultContextDoesNotMakeLostKeySelfService(t *testing.T) {
	own := statetest.NewContext("ten-a", "default", statetest.KeyID("default", 2))
	own.Context.CreatedAt++
	base := NewView(world(t), 0)
	lost, current := finalized(base), finalized(base)
	mustApply(t, lost, own)
	mustApply(t, current, command.StartHistory{History: 7, At: 500}, newDefaultContext())
	view := mustRestore(backupOf(lost), NewView(current, 0), 5000)
	own.Version.Context, own.Version.FormerContext = NewView(lost, 0).Tenant("ten-a").Context("default").NamesakeName(), "default"
	if c := view.Tenant("ten-a").Context("default"); c.SelfService || !canDecrypt(view, &own.Version) {
		t.Errorf("default context: got %+v, want SelfService off and its own version still able to decrypt", c)
	}
}

func TestSelfServiceIsCheckedAtApplyTime(t *testing.T) {
	developer := &entity.User{Tenant: "ten-a", Roles: []entity.Role{entity.Developer}}
	create := statetest.NewApplication("ten-a", "app-late", "default")
	change := command.ChangeApplication{Tenant: "ten-a", Application: "app-early", Grants: create.Application.Grants}
	for _, allowed := range []bool{true, false} {
		db, c := finalized(NewView(world(t), 0)), newDefaultContext().Context
		c.SelfService, c.Revision = allowed, c.Revision+1
		mustApply(t, db, newDefaultContext(), statetest.NewApplication("ten-a", "app-early"), command.ChangeContext{Context: c})
		for _, grant := range []command.Command{create, change} {
			if out := checkAdminRestrictions(NewView(db, 0).txn, developer, grant); (out.Refused == 0) != allowed {
				t.Errorf("%T, self-service %t: got %+v", grant, allowed, out)
			}
		}
	}
}
