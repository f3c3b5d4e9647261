package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// withOperators returns world at protocol version 3 with dual control enabled. Users 1 and 2 of ten-a are operators.
func withOperators(t *testing.T) *memdb.MemDB {
	t.Helper()
	db := atVersion3(t)
	edit(db, func(txn *memdb.Txn) {
		cluster := *first[entity.Cluster](txn, tableCluster, indexID, "")
		cluster.TwoPeople = true
		put(txn, tableCluster, &cluster)
		for n := 1; n <= 2; n++ {
			u := *userOf(txn, "ten-a", statetest.UserID("ten-a", n))
			u.Roles = []entity.Role{entity.Owner, entity.Operator}
			put(txn, tableUsers, &u)
		}
		for _, j := range all[entity.Join](txn, tableJoins, indexID) {
			if j.State == entity.JoinWaiting {
				next := *j
				next.InvitedBy = statetest.UserID("ten-a", 1)
				put(txn, tableJoins, &next)
			}
		}
	})
	return db
}

func waitingJoinOf(t *testing.T, db *memdb.MemDB) *entity.Join {
	t.Helper()
	for _, j := range NewView(db, 0).Joins() {
		if j.State == entity.JoinWaiting {
			return j
		}
	}
	t.Fatal("no node waits")
	return nil
}

// TestJoinNeedsDualControl checks that the operator who invited a node cannot approve its join while another operator
// is available, or just after removing that operator.
func TestJoinNeedsDualControl(t *testing.T) {
	for name, c := range map[string]struct {
		before []command.Command
		by     int
		want   fault.Kind
	}{
		"who invited it":                   {nil, 1, fault.Forbidden},
		"another one":                      {nil, 2, 0},
		"another one, taken over":          {[]command.Command{guardedBy(1, resetPassword(2, 1))}, 2, fault.Forbidden},
		"who invited it, and ended others": {[]command.Command{guardedBy(1, statusOf(2, entity.Disabled))}, 1, fault.Forbidden},
		"who invited it, alone for long":   {[]command.Command{statusOf(2, entity.Disabled)}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			db := withOperators(t)
			mustApply(t, db, c.before...)
			j := waitingJoinOf(t, db)
			decision := command.DecideJoin{ID: j.ID, Approve: true, Fingerprint: j.Fingerprint(), By: statetest.UserID("ten-a", c.by), At: j.CreatedAt + 1}
			if j.Method == entity.JoinWrap {
				decision.Transfer = statetest.NewKeyTransfer()
			}
			if out := applyAll(t, db, decision)[0]; out.Refused != c.want {
				t.Errorf("outcome: got %+v, want Refused %v", out, c.want)
			}
		})
	}
}
