package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// secondReplaced returns commands that activate the second master key and then replace it with a third.
func secondReplaced() []command.Command {
	third := makeSecond
	third.Generation = 3
	return []command.Command{
		beginSecond, makeSecond, activateSecond,
		command.BeginMasterKey{Generation: 3, Maker: joinedMember(), At: 70}, third, command.ActivateMasterKey{Generation: 3, At: 80},
		command.RecordDiskGeneration{Generation: 3, Node: joinedMember()},
	}
}

var retireSecond = command.RetireMasterKey{Generation: 2, By: statetest.UserID("ten-a", 2), At: 80 + masterKeyDrainMillis}

func TestMasterKeyIsRetired(t *testing.T) {
	db := finalizedWorld(t)
	mustApply(t, db, secondReplaced()...)
	drop := command.DropMasterKey{Generation: 2, Node: joinedMember()}
	if out := applyAll(t, db, drop)[0]; out.Refused != fault.Conflict {
		t.Errorf("a node drops what is not retired: %+v", out)
	}
	mustApply(t, db, retireSecond)
	if m := NewView(db, 0).MasterKeys()[0]; m.RetiredAt != retireSecond.At || !m.Held(joinedMember()) {
		t.Errorf("master key: got %+v, want it retired at %d and still held by the joined member", m, retireSecond.At)
	}
	mustApply(t, db, drop, drop)
	if m := NewView(db, 0).MasterKeys()[0]; len(m.Holders) != 0 {
		t.Errorf("a node holds it still: %+v", m)
	}
	for _, c := range []command.Command{makeSecond, retireSecond, askSecond} {
		if out := applyAll(t, db, c)[0]; out.Refused == 0 {
			t.Errorf("a %T brings it back", c)
		}
	}
}

func TestNeededMasterKeyStays(t *testing.T) {
	replaced := secondReplaced()
	with := func(generation uint32, at int64) command.RetireMasterKey {
		return command.RetireMasterKey{Generation: generation, By: retireSecond.By, At: at}
	}
	ca := command.PrepareAuthority{Next: entity.Authority{Certificate: []byte("certificate"), Key: append(keys.Mark(2), statetest.Fill(48, 1)...)}}
	assertRejections(t, map[string]rejectionCase{
		"the first":      {with(1, retireSecond.At), fault.NotFound, "no master key", replaced},
		"the active one": {with(3, retireSecond.At), fault.Conflict, "replace it first", replaced},
		"at once":        {with(2, 81), fault.Conflict, "ten minutes", replaced},
		"by nobody":      {command.RetireMasterKey{Generation: 2, At: retireSecond.At}, fault.Malformed, "nobody", replaced},
		"a CA needs it":  {retireSecond, fault.Conflict, "1 records need", append(replaced[:len(replaced):len(replaced)], ca)},
	})
}

func TestFutureDatedReplacementDoesNotBlockRetirement(t *testing.T) {
	for _, c := range []struct {
		version uint32
		ahead   int64
		want    fault.Kind
	}{{4, masterKeyDrainMillis, fault.Conflict}, {4, masterKeyDrainMillis + 1, 0}, {3, masterKeyDrainMillis + 1, fault.Conflict}} {
		db := world(t)
		txn := db.Txn(true)
		replace(txn, tableCluster, NewView(db, 0).Cluster(), func(n *entity.Cluster) { n.CommandVersion = c.version })
		txn.Commit()
		commands := secondReplaced()
		commands[5] = command.ActivateMasterKey{Generation: 3, At: retireSecond.At + c.ahead}
		mustApply(t, db, commands...)
		if out := applyAll(t, db, retireSecond)[0]; out.Refused != c.want {
			t.Errorf("%+v: got %+v, want Refused %v", c, out, c.want)
		}
	}
}

// A pending import blocks the retirement of its master key only until the import expires.
func TestExpiredImportNeedsNoMasterKey(t *testing.T) {
	for to, want := range map[int64]fault.Kind{retireSecond.At: fault.Conflict, retireSecond.At - 1: 0} {
		db := finalizedWorld(t)
		waits := statetest.NewImport("ten-a", "import_0123456789abcdef", 65, to)
		waits.Import.Sealed = append(keys.Mark(2), waits.Import.Sealed...)
		replaced := secondReplaced()
		mustApply(t, db, append(append(replaced[:3:3], waits), replaced[3:]...)...)
		if out := applyAll(t, db, retireSecond)[0]; out.Refused != want {
			t.Errorf("with an import until %d: %+v", to, out)
		}
	}
}

// With two operators, both must request the retirement within one day.
func TestRetirementNeedsDualControl(t *testing.T) {
	db := withOperators(t)
	mustApply(t, db, secondReplaced()...)
	for _, c := range []struct {
		by      int
		at      int64
		retired bool
	}{
		{1, 1, false}, {1, 2, false}, {2, 3 + entity.RetireRequestLifetime, false}, {1, 4 + entity.RetireRequestLifetime, true},
	} {
		mustApply(t, db, command.RetireMasterKey{Generation: 2, By: statetest.UserID("ten-a", c.by), At: retireSecond.At + c.at})
		if m := NewView(db, 0).MasterKeys()[0]; (m.RetiredAt != 0) != c.retired {
			t.Errorf("after user %d at %d: %+v", c.by, c.at, m)
		}
	}
}

func TestRetirementRequestIsKeptUntilRejected(t *testing.T) {
	db := withOperators(t)
	mustApply(t, db, secondReplaced()...)
	edit(db, func(txn *memdb.Txn) {
		cluster := *first[entity.Cluster](txn, tableCluster, indexID, "")
		cluster.CommandVersion = 6
		put(txn, tableCluster, &cluster)
	})
	abandon, reject := retireSecond, retireSecond
	abandon.By, abandon.Abandon = statetest.UserID("ten-a", 1), true
	reject.Rejects = retireSecond.At
	corrected := retireSecond
	corrected.Abandon = true
	mustApply(t, db, corrected, retireSecond) // a requester can change their own request
	if out := applyAll(t, db, abandon)[0]; out.Refused != fault.Conflict {
		t.Errorf("a request with other options: got %+v, want a conflict", out)
	}
	mustApply(t, db, reject)
	if m := NewView(db, 0).MasterKeys()[0]; m.RetiredAt != 0 || m.RetireBy != "" {
		t.Errorf("got %+v, want neither a retirement nor a request", m)
	}
}
