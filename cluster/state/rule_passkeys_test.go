package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// newPasskey returns a command that adds a passkey for user n of ten-a.
func newPasskey(n int, id string) command.AddPasskey {
	return command.AddPasskey{Tenant: "ten-a", User: statetest.UserID("ten-a", n), Passkey: entity.Passkey{
		ID: id, Name: id, RelyingParty: "keys.example.org", Credential: []byte("credential " + id), PublicKey: []byte("key"), Algorithm: algs.ECDSAP256, CreatedAt: 50,
	}}
}

func noPasskeys(n int) command.RemovePasskey {
	return command.RemovePasskey{Tenant: "ten-a", User: statetest.UserID("ten-a", n)}
}

// showPasskey returns a command that signs in user n of ten-a with a passkey assertion.
func showPasskey(n int, id string, challenge byte, counter uint32) command.UsePasskey {
	return command.UsePasskey{
		Tenant: "ten-a", User: statetest.UserID("ten-a", n), Passkey: id, Counter: counter,
		Answer:  entity.PasskeyAssertion{Challenge: [32]byte{challenge}, At: 200},
		Session: entity.Session{Hash: [32]byte{0xee, challenge}, CreatedAt: 200, ExpiresAt: statetest.ExpiryTime},
	}
}

func TestPasskeysRefuse(t *testing.T) {
	with := func(f func(*command.AddPasskey)) command.Command {
		return statetest.Changed(newPasskey(3, "second"), f)
	}
	one := []command.Command{newPasskey(3, "first")}
	shown := append(one, showPasskey(3, "first", 1, 5))
	many := []command.Command{}
	for n := range entity.PasskeysMax {
		many = append(many, newPasskey(3, string(rune('a'+n))))
	}
	often := append([]command.Command{}, one...)
	for n := range 20 {
		often = append(often, showPasskey(3, "first", byte(n), uint32(n)+1))
	}
	assertRejections(t, map[string]rejectionCase{
		"add: unknown user":        {newPasskey(99, "x"), fault.NotFound, "user does not exist", nil},
		"add: user of ten-b":       {with(func(c *command.AddPasskey) { c.User = statetest.UserID("ten-b", 1) }), fault.NotFound, "user does not exist", nil},
		"add: no credential":       {with(func(c *command.AddPasskey) { c.Passkey.Credential = nil }), fault.Malformed, "not valid", nil},
		"add: answered before":     {with(func(c *command.AddPasskey) { c.Passkey.Answers = make([]entity.PasskeyAssertion, 1) }), fault.Malformed, "not valid", nil},
		"add: the same credential": {with(func(c *command.AddPasskey) { c.Passkey.Credential = []byte("credential first") }), fault.Conflict, "there already", one},
		"add: too many":            {newPasskey(3, "z"), fault.Conflict, "as many passkeys", many},
		"add: first of two":        {with(func(c *command.AddPasskey) { c.First = true }), fault.Forbidden, "requires a passkey", one},
		"use: unknown passkey":     {showPasskey(3, "x", 1, 1), fault.NotFound, "passkey does not exist", one},
		"use: passkey of another":  {showPasskey(4, "first", 1, 1), fault.NotFound, "passkey does not exist", one},
		"use: answered before":     {showPasskey(3, "first", 1, 9), fault.Unauthenticated, "used before", shown},
		"use: counter goes back":   {showPasskey(3, "first", 2, 5), fault.Unauthenticated, "more often", shown},
		"use: disabled user":       {showPasskey(3, "first", 1, 1), fault.Unauthenticated, "is disabled", append(one, statusOf(3, entity.Disabled))},
		"use: too often":           {showPasskey(3, "first", 99, 99), fault.RateLimited, "too many sign-ins", often},
		"remove: unknown":          {command.RemovePasskey{Tenant: "ten-a", User: statetest.UserID("ten-a", 3), Passkey: "x"}, fault.NotFound, "passkey does not exist", one},
		"remove: unknown user":     {command.RemovePasskey{Tenant: "ten-a", User: statetest.UserID("ten-b", 3)}, fault.NotFound, "user does not exist", one},
	})
}

// TestPasskeysAreRestored checks that a restore treats passkeys like passwords: existing users keep their current ones,
// and deleted users get those from the backup.
func TestPasskeysAreRestored(t *testing.T) {
	names := func(db *memdb.MemDB, n int) (list []string) {
		for _, k := range tenantA(db).User(statetest.UserID("ten-a", n)).Passkeys {
			list = append(list, k.Name)
		}
		return list
	}
	db := finalizedWorld(t)
	mustApply(t, db, newPasskey(3, "stolen"), newPasskey(4, "hers"))
	backup := &Backup{Cluster: NewView(db, 50).Cluster().ID, Index: 50, view: NewView(db, 50)}
	mustApply(t, db, noPasskeys(3), newPasskey(3, "next"), deletionOf(4))
	after := restoreOver(db, backup, 5000)
	if got := names(after, 3); len(got) != 1 || got[0] != "next" {
		t.Errorf("after the restore there are %v", got)
	}
	if got := names(after, 4); len(got) != 1 || got[0] != "hers" {
		t.Errorf("somebody who was deleted has %v", got)
	}
}

// TestWeakSessionsEndWithTheRule checks that a command authorized without a passkey is rejected once the tenant
// requires one.
func TestWeakSessionsEndWithTheRule(t *testing.T) {
	db := finalizedWorld(t)
	weak := statetest.ByOwner(command.TouchSession{At: 1}, func(g *command.Guarded) { g.NoPasskey = true })
	if out := applyAll(t, db, weak)[0]; out.Refused != 0 {
		t.Fatalf("without the rule: %+v", out)
	}
	edit(db, func(txn *memdb.Txn) {
		tenant := *first[entity.Tenant](txn, tableTenants, indexID, "ten-a")
		tenant.Settings = &entity.Settings{PasskeyRoles: []entity.Role{entity.Owner}}
		put(txn, tableTenants, &tenant)
	})
	if out := applyAll(t, db, weak)[0]; out.Refused != fault.Forbidden {
		t.Errorf("with the rule: %+v", out)
	}
	mustApply(t, db, statetest.Changed(newPasskey(1, "first"), func(c *command.AddPasskey) { c.Session, c.First = statetest.CodeHash(1, 1), true }), weak)
}

func TestPasskeyBecomesSynced(t *testing.T) {
	db := finalizedWorld(t)
	synced := showPasskey(3, "first", 1, 1)
	synced.Synced = true
	mustApply(t, db, newPasskey(3, "first"), synced, showPasskey(3, "first", 2, 2))
	if !tenantA(db).User(synced.User).Passkey("first").Synced {
		t.Error("backup eligibility was not recorded")
	}
}
