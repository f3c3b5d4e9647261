package state

import (
	"crypto/sha256"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Commands that introduce a second master key, which the first member generates and another member requests.
var (
	beginSecond = command.BeginMasterKey{Generation: 2, Maker: joinedMember(), At: 60}
	makeSecond  = command.HoldMasterKey{Generation: 2, Node: joinedMember(), Check: statetest.JoinCheckValues(), At: 61}
	askSecond   = command.AskMasterKey{Generation: 2, Node: statetest.JoinNodeID(3), Request: entity.MasterRequest{
		NodeKey: statetest.Fill(91, 1), JoinKey: statetest.Fill(550, 2), OAEP: "SHA-256", Signature: statetest.Fill(71, 3),
	}}
	giveSecond = command.GiveMasterKey{
		Generation: 2, Node: statetest.JoinNodeID(3), JoinKey: sha256.Sum256(statetest.Fill(550, 2)), Transfer: *statetest.NewKeyTransfer(),
	}
	holdSecond     = command.HoldMasterKey{Generation: 2, Node: statetest.JoinNodeID(3), Check: statetest.JoinCheckValues(), At: 62}
	activateSecond = command.ActivateMasterKey{Generation: 2, At: 63}
)

// withSecond returns a SetCustodians command with second-generation keys that have the given check values.
func withSecond(check entity.KeyCheckValues) command.SetCustodians {
	c := statetest.NewCustodians("00000001", "")
	second := c.Custodians.Keys[0]
	second.Generation, second.Transfer.Check = 2, check
	c.Custodians.Keys = append(c.Custodians.Keys, second)
	return c
}

func TestMasterKeyReachesEveryNode(t *testing.T) {
	db := world(t)
	mustApply(t, db, joinRemainingNodes()...)
	for _, c := range []command.Command{beginSecond, makeSecond, askSecond, giveSecond, holdSecond} {
		mustApply(t, db, c)
		if g := NewView(db, 0).Generation(""); g != 1 {
			t.Fatalf("generation %d is active after a %T", g, c)
		}
	}
	m := NewView(db, 0).MasterKeys()[0]
	if h := m.Holder(statetest.JoinNodeID(3)); h == nil || h.HeldAt != 62 || h.Request != nil || h.Transfer != nil {
		t.Errorf("the request or the wrapped keys are left: %+v", h)
	}
	mustApply(t, db, activateSecond)
	if g := NewView(db, 0).Generation(""); g != 2 {
		t.Errorf("generation %d is active", g)
	}
	mustApply(t, db, command.BeginMasterKey{Generation: 3, Maker: statetest.JoinNodeID(3), At: 70})
}

func TestMasterKeysRefuse(t *testing.T) {
	begun := append(joinRemainingNodes(), beginSecond)
	made := append(begun[:len(begun):len(begun)], makeSecond)
	asked := append(made[:len(made):len(made)], askSecond)
	active := append(asked[:len(asked):len(asked)], holdSecond, activateSecond)
	removeMaker := command.RemoveMember{ID: joinedMember(), At: 65}
	other := statetest.JoinCheckValues()
	other.Master = statetest.Fill(8, 99)
	assertRejections(t, map[string]rejectionCase{
		"begin: not the next":    {command.BeginMasterKey{Generation: 3, Maker: joinedMember(), At: 60}, fault.Conflict, "in between", nil},
		"begin: on its way":      {beginSecond, fault.Conflict, "on its way", begun},
		"begin: made":            {beginSecond, fault.Conflict, "on its way", append(made[:len(made):len(made)], holdSecond, removeMaker)},
		"begin: no member":       {command.BeginMasterKey{Generation: 2, Maker: "node-9", At: 60}, fault.NotFound, "does not exist", nil},
		"begin: no such tenant":  {statetest.Changed(beginSecond, func(c *command.BeginMasterKey) { c.Tenant = "ten-x" }), fault.NotFound, "tenant does not exist", nil},
		"begin: no time":         {command.BeginMasterKey{Generation: 2, Maker: joinedMember()}, fault.Malformed, "no time", nil},
		"ask: none":              {askSecond, fault.NotFound, "no master key", joinRemainingNodes()},
		"ask: removed":           {askSecond, fault.NotFound, "does not exist", append(made[:len(made):len(made)], command.RemoveMember{ID: askSecond.Node, At: 65})},
		"ask: not whole":         {command.AskMasterKey{Generation: 2, Node: askSecond.Node}, fault.Malformed, "not whole", made},
		"give: nobody asks":      {giveSecond, fault.Conflict, "does not ask", made},
		"give: for another key":  {statetest.Changed(giveSecond, func(c *command.GiveMasterKey) { c.JoinKey[0]++ }), fault.Conflict, "does not ask", asked},
		"give: other keys":       {statetest.Changed(giveSecond, func(c *command.GiveMasterKey) { c.Transfer.Check = other }), fault.Malformed, "other keys", asked},
		"hold: another key":      {statetest.Changed(holdSecond, func(c *command.HoldMasterKey) { c.Check = other }), fault.Conflict, "another master key", made},
		"hold: before the maker": {holdSecond, fault.Conflict, "does not have it yet", begun},
		"hold: no check values":  {command.HoldMasterKey{Generation: 2, Node: joinedMember(), At: 60}, fault.Malformed, "no check values", begun},
		"activate: a node lacks": {activateSecond, fault.Conflict, "does not have", made},
		"activate: custodians": {activateSecond, fault.Conflict, "for the custodians", append(asked[:len(asked):len(asked)], holdSecond,
			statetest.NewCustodians("00000001", ""))},
		"activate: custodians have a former one": {activateSecond, fault.Conflict, "for the custodians", append(asked[:len(asked):len(asked)], holdSecond,
			withSecond(other))},
		"activate: twice": {activateSecond, fault.Conflict, "active already", active},
	})
}

// Once half of the master key slots are used, no tenant gets its first dedicated key, so that every existing key can
// still be rotated.
func TestMasterKeysLeaveRoomToReplaceThem(t *testing.T) {
	with := func(count int, tenant string) command.Outcome {
		db := world(t)
		edit(db, func(txn *memdb.Txn) {
			for n := 2; n <= count; n++ { // generation 1 has no record
				put(txn, tableMasterKeys, &entity.MasterKey{Generation: uint32(n), ActiveAt: 1, Tenant: map[bool]string{true: "ten-a"}[n == 2]})
			}
		})
		return applyAll(t, db, command.BeginMasterKey{Generation: uint32(count + 1), Maker: joinedMember(), At: 60, Tenant: tenant})[0]
	}
	for _, c := range []struct {
		count  int
		tenant string
		want   fault.Kind
	}{
		{49, "ten-b", 0}, {50, "ten-b", fault.Conflict}, {50, "ten-a", 0}, {50, "", 0}, {99, "ten-a", 0}, {99, "", 0}, {100, "", fault.Conflict},
	} {
		if out := with(c.count, c.tenant); out.Refused != c.want {
			t.Errorf("with %d master keys the next one of %q: %+v", c.count, c.tenant, out)
		}
	}
}

// If the only node that holds or was to generate a master key is removed, another node generates it.
func TestMasterKeyOfARemovedMaker(t *testing.T) {
	for _, before := range [][]command.Command{{beginSecond}, {beginSecond, makeSecond}} {
		db := world(t)
		mustApply(t, db, joinRemainingNodes()...)
		mustApply(t, db, before...)
		anew := holdSecond
		anew.Check.Master = statetest.Fill(8, 99)
		mustApply(t, db, command.RemoveMember{ID: joinedMember(), At: 61},
			command.BeginMasterKey{Generation: 2, Maker: statetest.JoinNodeID(3), At: 62}, anew, activateSecond)
	}
}

// A key version cannot use a master key that is not yet on every node.
func TestVersionOfAnInactiveMasterKey(t *testing.T) {
	db := world(t)
	rotate := func(generation uint32) command.Outcome {
		c := NewView(db, 0).Tenant("ten-a").Context(statetest.Orchard)
		v := *NewView(db, 0).Tenant("ten-a").Version(c.ActiveKey)
		v.ID, v.Number, v.Generation, v.CreatedAt = keys.NewID(c.Name, [8]byte{byte(generation), 1, 2}), c.Versions+1, generation, 100
		return applyAll(t, db, command.RotateContext{Version: v})[0]
	}
	mustApply(t, db, beginSecond, makeSecond)
	if out := rotate(2); out.Refused != fault.Malformed {
		t.Errorf("before it is active: %+v", out)
	}
	mustApply(t, db, activateSecond)
	if out := rotate(2); out.Refused != 0 {
		t.Errorf("when it is active: %+v", out)
	}
}

// A restore must add the master key generations that exist only in the backup, because the backup's keys depend on them.
func TestRestoreBringsMasterKeys(t *testing.T) {
	old := world(t)
	mustApply(t, old, beginSecond, makeSecond, activateSecond)
	db := New()
	mustApply(t, db, statetest.NewCluster())
	after := mustRestore((&Backup{view: NewView(old, 9)}), NewView(db, 1), 100)
	if m := after.MasterKeys(); len(m) != 1 || after.Generation("") != 2 || len(m[0].Holders) != 0 || !m[0].Generated() {
		t.Errorf("master keys: got %+v, want one generated key without holders, and generation 2 in use", m)
	}
}

func TestAuthorityIsReplacedInTwoSteps(t *testing.T) {
	db := world(t)
	next := command.PrepareAuthority{Next: entity.Authority{Certificate: []byte("certificate"), Key: []byte("key")}}
	for _, c := range []command.Command{command.UseAuthority{At: 1}, command.UseAuthority{}, command.PrepareAuthority{}} {
		if out := applyAll(t, db, c)[0]; out.Refused == 0 {
			t.Errorf("%+v was done", c)
		}
	}
	mustApply(t, db, next)
	if c := NewView(db, 0).Cluster(); c.APIAuthority != nil || c.NextAuthority == nil {
		t.Errorf("it is used before programs know it: %+v", c)
	}
	if out := applyAll(t, db, next)[0]; out.Refused != fault.Conflict {
		t.Errorf("a second one: %+v", out)
	}
	mustApply(t, db, command.UseAuthority{At: 1}, next)
	if c := NewView(db, 0).Cluster(); string(c.APIAuthority.Certificate) != "certificate" || c.NextAuthority == nil {
		t.Errorf("cluster: got %+v, want the fixture's API CA certificate and a NextAuthority", c)
	}
}

// A tenant's dedicated master key is used only for that tenant, even after the cluster's master key is rotated.
func TestMasterKeyOfATenant(t *testing.T) {
	db := finalizedWorld(t)
	own := beginSecond
	own.Tenant = "ten-a"
	mustApply(t, db, own, makeSecond, activateSecond)
	generations := func(cluster, a, b uint32) {
		t.Helper()
		v := NewView(db, 0)
		if got := [3]uint32{v.Generation(""), v.Generation("ten-a"), v.Generation("ten-b")}; got != [3]uint32{cluster, a, b} {
			t.Errorf("the cluster, ten-a and ten-b have the generations %v", got)
		}
	}
	generations(1, 2, 1)
	third := makeSecond
	third.Generation = 3
	mustApply(t, db, command.BeginMasterKey{Generation: 3, Maker: joinedMember(), At: 70}, third, command.ActivateMasterKey{Generation: 3, At: 80})
	generations(3, 2, 3)

	versionOf := func(tenant string, generation uint32) command.RotateContext {
		of := NewView(db, 0).Tenant(tenant)
		c := of.Contexts()[0]
		v := *of.Version(c.ActiveKey)
		v.ID, v.Number, v.Generation, v.CreatedAt = keys.NewID(c.Name, [8]byte{byte(generation), 1, 2}), c.Versions+1, generation, 100
		return command.RotateContext{Version: v}
	}
	if out := applyAll(t, db, versionOf("ten-b", 2))[0]; out.Refused != fault.Malformed {
		t.Errorf("a key of ten-b comes from the master key of ten-a: %+v", out)
	}
	mustApply(t, db, versionOf("ten-b", 3), versionOf("ten-a", 2))
	if needs := NewView(db, 0).MasterNeeds(100)[2]; len(needs) != 1 || needs[keys.Need{What: keys.NeedDataKey, State: keys.Active}] != 1 {
		t.Errorf("the master key of ten-a is needed by %v", needs)
	}

	// The key can be retired once the tenant is deleted, and a restore must not reactivate it.
	retire := command.RetireMasterKey{Generation: 2, By: statetest.UserID("ten-b", 3), At: 90}
	if out := applyAll(t, db, retire)[0]; out.Refused != fault.Conflict {
		t.Errorf("while it is in use: %+v", out)
	}
	old := db.Snapshot()
	mustApply(t, db, deletion(100, 0), command.DeleteTenant{Tenant: "ten-a", At: 100}, retire)
	backup := &Backup{Cluster: NewView(old, 9).Cluster().ID, Index: 9, Digest: [32]byte{1}, view: NewView(old, 9)}
	if mustRestore(backup, NewView(db, 1), 110).Tenant("ten-a").Record() != nil {
		t.Error("the deleted tenant is back")
	}
	// Without a record of the deletion, as before version 4, the tenant returns with those keys destroyed.
	edit(db, func(txn *memdb.Txn) { dropAll(txn, tableDeleted, indexID) })
	restored := mustRestore(backup, NewView(db, 1), 110)
	if restored.Tenant("ten-a").Record() == nil || restored.Generation("ten-a") != 3 {
		t.Errorf("after a restore ten-a has the generation %d", restored.Generation("ten-a"))
	}
	for _, v := range restored.Tenant("ten-a").Versions() {
		if v.MasterKey() == 2 && v.State != keys.Destroyed {
			t.Errorf("%s is %s, and its master key is gone", v.ID, v.State)
		}
	}
}
