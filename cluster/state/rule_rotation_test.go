package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestCanceledRotationNeverActivates(t *testing.T) {
	db := finalizedWorld(t)
	cancel := command.CancelRotation{Generation: 2, At: 62}
	mustApply(t, db, beginSecond, cancel, beginSecond, makeSecond, withSecond(statetest.JoinCheckValues()), cancel)
	for _, c := range []command.Command{activateSecond, makeSecond, cancel, beginSecond} {
		if out := applyAll(t, db, c)[0]; out.Refused == 0 {
			t.Errorf("a %T was accepted after the cancellation", c)
		}
	}
	if v := NewView(db, 0); v.Generation("") != 1 || v.Custodians().Wrapped(2) != nil {
		t.Errorf("generation %d is active; custodians: %+v", v.Generation(""), v.Custodians())
	}
	mustApply(t, db, command.BeginMasterKey{Generation: 3, Maker: joinedMember(), At: 70})
}

func TestSkippingAndAbandoningRequireVersion4(t *testing.T) {
	abandon := retireSecond
	abandon.Abandon = true
	for _, c := range []command.Command{abandon, command.BeginMasterKey{Generation: 9, Maker: joinedMember(), At: 90}} {
		for version, want := range map[uint32]fault.Kind{3: fault.Conflict, 4: 0} {
			db := world(t)
			txn := db.Txn(true)
			replace(txn, tableCluster, NewView(db, 0).Cluster(), func(n *entity.Cluster) { n.CommandVersion = version })
			txn.Commit()
			mustApply(t, db, secondReplaced()...)
			if out := applyAll(t, db, c)[0]; out.Refused != want {
				t.Errorf("%T at version %d: %+v", c, version, out)
			}
		}
	}
}

func TestNeededMasterKeyIsAbandonedOnlyIfLost(t *testing.T) {
	db := finalizedWorld(t)
	steps := secondReplaced()
	mustApply(t, db, steps[:len(steps)-1]...) // the disk still needs generation 2
	abandon := retireSecond
	abandon.Abandon = true
	if out := applyAll(t, db, abandon)[0]; out.Refused != fault.Conflict {
		t.Errorf("while a member has it: %+v", out)
	}
	mustApply(t, db, command.LoseMasterKey{Generation: 2, Node: joinedMember()}, abandon)
	if m := NewView(db, 0).MasterKeys()[0]; !m.Abandoned() {
		t.Errorf("master key: got %+v, want it abandoned", m)
	}
}
