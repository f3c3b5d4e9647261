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
	mustApply(t, current, command.StartHistory{History: 7, At: 500}, newPlaceholder())
	view := mustRestore(backupOf(lost), NewView(current, 0), 5000)
	own.Version.Shadowed = true // the placeholder has a version 1 too
	if c := view.Tenant("ten-a").Context("default"); c.SelfService || c.Placeholder || !canDecrypt(view, &own.Version) {
		t.Errorf("got %+v", c)
	}
}

func TestManageGrantRestrictsPlaceholder(t *testing.T) {
	for prefix, want := range map[string]bool{"": false, "default": false, "shop-": true} {
		grants := []directory.PrefixGrant{{Prefix: prefix, Encrypt: true, Manage: true, MaxKeys: 1}}
		create := statetest.NewApplication("ten-a", "app-vault")
		create.Application.PrefixGrants = grants
		change := command.ChangeApplication{Tenant: "ten-a", Application: "app-early", Patterns: &directory.PatternGrants{Prefixes: grants}}
		for _, grant := range []command.Command{create, change} {
			db := finalized(NewView(world(t), 0))
			mustApply(t, db, newPlaceholder(), statetest.NewApplication("ten-a", "app-early"), grant)
			c := *NewView(db, 0).Tenant("ten-a").Context("default")
			if c.SelfService != want || !c.Placeholder {
				t.Errorf("%T with prefix %q: got %+v", grant, prefix, c)
			}
			replacement := newPlaceholder().Context
			replacement.Placeholder, replacement.Revision = false, c.Revision+1
			mustApply(t, db, command.ChangeContext{Context: replacement})
		}
	}
}

func TestSelfServiceIsCheckedAtApplyTime(t *testing.T) {
	developer := &directory.User{Tenant: "ten-a", Roles: []directory.Role{directory.Developer}}
	create := statetest.NewApplication("ten-a", "app-late", "default")
	change := command.ChangeApplication{Tenant: "ten-a", Application: "app-early", Grants: create.Application.Grants}
	for _, allowed := range []bool{true, false} {
		db, c := finalized(NewView(world(t), 0)), newPlaceholder().Context
		c.Placeholder, c.SelfService, c.Revision = false, allowed, c.Revision+1
		mustApply(t, db, newPlaceholder(), statetest.NewApplication("ten-a", "app-early"), command.ChangeContext{Context: c})
		for _, grant := range []command.Command{create, change} {
			if out := checkAdminRestrictions(NewView(db, 0).txn, developer, grant); (out.Refused == 0) != allowed {
				t.Errorf("%T, self-service %t: got %+v", grant, allowed, out)
			}
		}
	}
}
