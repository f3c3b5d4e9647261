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

// describeMemberships returns each membership as "END NODES/THRESHOLD", with a question mark if it is derived.
func describeMemberships(v *View) string {
	var list []string
	for _, m := range v.AuditMemberships() {
		text := fmt.Sprintf("%d %d/%d", m.Until, len(m.Nodes), m.Threshold())
		if m.Derived {
			text += "?"
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

func TestAuditMembershipsAcrossAnUpgrade(t *testing.T) {
	db := New()
	mustApply(t, db, statetest.NewCluster(), statetest.NewTenant("ten-b"),
		statetest.User("ten-b", 1, entity.Owner, entity.Operator), statetest.NewMember("node-1"))
	for n := 2; n <= 4; n++ {
		at := int64(10 * n)
		join := statetest.NewJoin(n, at, statetest.ExpiryTime)
		mustApply(t, db, statetest.NewJoinInvitation(n, at, statetest.ExpiryTime), join,
			statetest.JoinDecision(&join.Join, true, at), command.CompleteJoin{ID: join.Join.ID, At: at})
	}
	mustApply(t, db, command.RemoveMember{ID: statetest.JoinNodeID(2), At: 50})
	const before = "20 1/1?, 30 2/2?, 40 3/2?, 50 4/3?, "
	if got := describeMemberships(NewView(db, 0)); got != before+"0 3/2" {
		t.Errorf("before version 4: %s", got)
	}
	if stored := all[entity.AuditMembership](db.Txn(false), tableAuditMemberships, indexID); len(stored) > 0 {
		t.Errorf("%d memberships are stored, which a released node would not do", len(stored))
	}

	edit(db, func(txn *memdb.Txn) {
		replace(txn, tableCluster, first[entity.Cluster](txn, tableCluster, indexID, ""),
			func(c *entity.Cluster) { c.CommandVersion = command.LatestVersion() })
	})
	demote := command.SetStandby{Members: []string{statetest.JoinNodeID(3)}, Standby: true, At: 60}
	mustApply(t, db, demote, demote, command.ResetMembers{Survivor: "node-1", At: 70})
	if got := describeMemberships(NewView(db, 0)); got != before+"60 3/2, 70 3/2, 0 1/1" {
		t.Errorf("from version 4: %s", got)
	}

	edit(db, func(txn *memdb.Txn) {
		for at := range int64(maxAuditMemberships) {
			endAuditMembership(txn, 100+at, nil)
		}
	})
	if kept := NewView(db, 0).AuditMemberships(); len(kept) != maxAuditMemberships+1 || kept[0].Until != 100 {
		t.Errorf("%d memberships are kept, the oldest until %d", len(kept), kept[0].Until)
	}
}
