package state

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func childTokenOf(parent command.CreateOpaqueToken, name string) command.CreateOpaqueToken {
	c := statetest.NewLoginToken("ten-a", name, entity.TokenChild, parent.Token.ID)
	c.Token.Child = &entity.ChildToken{Ancestors: parent.Token.Lineage()}
	return c
}

func mustRejectChild(t *testing.T, db *memdb.MemDB, c command.Command, want string) {
	t.Helper()
	edit(db, func(txn *memdb.Txn) {
		if out := apply(txn, c); !strings.Contains(out.Detail, want) {
			t.Errorf("got %+v, want %q", out, want)
		}
	})
}

func TestChildTokenLimits(t *testing.T) {
	root, app := issuedToken("root"), statetest.AppID("ten-a")
	for name, fill := range map[string]func(*testing.T, *memdb.MemDB){
		"root": func(t *testing.T, db *memdb.MemDB) {
			var commands []command.Command
			for i := range entity.ChildTokensPerRoot - 1 {
				commands = append(commands, childTokenOf(root, fmt.Sprint(i)))
			}
			mustApply(t, db, commands...)
			mustApply(t, db, issuedToken("root2"), childTokenOf(issuedToken("root2"), "cousin"))
		},
		"application": func(_ *testing.T, db *memdb.MemDB) {
			setRecordCount(db, countChildTokens, "ten-a", app, entity.ChildTokensPerApplication)
		},
		"tenant":  func(_ *testing.T, db *memdb.MemDB) { setRecordCount(db, countChildTokens, "ten-a", "", 25_000) },
		"cluster": func(_ *testing.T, db *memdb.MemDB) { setRecordCount(db, countChildTokens, "", "", 250_000) },
	} {
		t.Run(name, func(t *testing.T) {
			db := loginWorld(t, 0)
			brief, next := childTokenOf(root, "brief"), childTokenOf(root, "next")
			brief.Token.ExpiresAt = 30
			mustApply(t, db, root, brief)
			if n := countRecords(NewView(db, 0).txn, tableTokens, "ten-a", ""); n != 2 {
				t.Errorf("%d tokens count toward the quota of logins, want only the secret ID and the root", n)
			}
			fill(t, db)
			mustRejectChild(t, db, next, "too many child tokens")
			next.Token.CreatedAt = 30
			mustApply(t, db, next, appRoleToken("login"))
			mustRejectChild(t, db, childTokenOf(next, "more"), "too many child tokens")
			mustApply(t, db, revokeToken("root"), childTokenOf(appRoleToken("login"), "more"))
		})
	}
}

func TestChildTokenNeedsAValidParent(t *testing.T) {
	db, root := loginWorld(t, 0), appRoleToken("root")
	child := childTokenOf(root, "child")
	mustRejectChild(t, db, child, "revoked")
	mustRejectChild(t, db, childTokenOf(secretIDToken("secret"), "child"), "revoked")
	mustApply(t, db, root, child, childTokenOf(child, "grandchild"))
	late := childTokenOf(root, "late")
	late.Token.CreatedAt, late.Token.ExpiresAt = statetest.ExpiryTime, statetest.ExpiryTime+1
	mustRejectChild(t, db, late, "expired")

	edit(db, func(txn *memdb.Txn) { drop(txn, tableTokens, tokenByHash(txn, root.Token.Hash)) }) // as a restore does
	if got := usableTokens(NewView(db, 0)); got != "secret" {
		t.Errorf("%q are usable without the root", got)
	}
}

func TestOrphanedChildTokensFreeTheirQuota(t *testing.T) {
	root, login := issuedToken("a-root"), appRoleToken("login")
	for name, end := range map[string]func(*memdb.Txn){
		"secret ID revoked": func(txn *memdb.Txn) { dropToken(txn, tokenByHash(txn, secretIDToken("secret").Token.Hash)) },
		"parent removed":    func(txn *memdb.Txn) { drop(txn, tableTokens, tokenByHash(txn, login.Token.Hash)) },
		"parent expired": func(txn *memdb.Txn) {
			replace(txn, tableTokens, tokenByHash(txn, login.Token.Hash), func(n *entity.OpaqueToken) { n.ExpiresAt = 30 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			db, next := loginWorld(t, 0), childTokenOf(root, "next")
			next.Token.CreatedAt = 30
			mustApply(t, db, root, login, childTokenOf(root, "valid"), childTokenOf(login, "orphan"))
			setRecordCount(db, countChildTokens, "ten-a", statetest.AppID("ten-a"), entity.ChildTokensPerApplication)
			mustRejectChild(t, db, next, "too many child tokens")
			edit(db, end)
			mustApply(t, db, next)
			if got := usableTokens(NewView(db, 0)); !strings.Contains(got, "valid") || strings.Contains(got, "orphan") {
				t.Errorf("%q are usable, want the valid child and not the orphan", got)
			}
			mustRejectChild(t, db, childTokenOf(root, "more"), "too many child tokens")
		})
	}
}
