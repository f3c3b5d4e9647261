package state

import (
	"bytes"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
)

// restoredOnto restores a fully populated state onto a new cluster with a different ID.
func restoredOnto(t *testing.T, at int64) (before, after *View) {
	t.Helper()
	before, records := backedUp(t)
	s, err := ReadBackup(bytes.NewReader(records), nil)
	if err != nil {
		t.Fatal(err)
	}
	db := New()
	c := statetest.NewCluster()
	c.Cluster.ID, c.Cluster.CAKey, c.Cluster.CommandVersion = "cls_new", statetest.Fill(48, 9), 5
	applyAll(t, db, c)
	current := NewView(db, 3)
	was := current.Digest()
	after = mustRestore(s, current, at)
	if current.Digest() != was || s.View().Digest() != before.Digest() {
		t.Fatal("a state was changed")
	}
	if again := mustRestore(s, current, at); again.Digest() != after.Digest() {
		t.Fatal("two restores of one backup differ")
	}
	return before, after
}

// TestInvariant06RestoreKeepsKeys checks that a restore keeps every key version in the backup, with everything needed
// to derive or decrypt its key, regardless of the cluster ID.
func TestInvariant06RestoreKeepsKeys(t *testing.T) {
	before, after := restoredOnto(t, 5000)
	for _, id := range []string{"ten-a", "ten-b"} {
		for _, v := range before.Tenant(id).Versions() {
			got := after.Tenant(id).Version(v.ID)
			if got == nil {
				t.Fatalf("%s is gone", v.ID)
			}
			same := *got
			same.Leased = v.Leased
			if a, b := encodedRecord(&same), encodedRecord(v); !bytes.Equal(a, b) {
				t.Errorf("%s came back changed", v.ID)
			}
		}
	}
	for _, table := range []string{
		tableTenants, tableUsers, tableMasters, tableLegacy, tablePolicies, tableUsage, tableAuditHolds, tableRevoked,
		tableClusterSettings,
	} {
		a, b := encodedTable(before, table), encodedTable(after, table)
		if len(a) == 0 || !bytes.Equal(a, b) {
			t.Errorf("table %s differs", table)
		}
	}
}

func encodedTable(v *View, table string) (b []byte) {
	for r := range allRecords(v.txn, table) {
		b = append(b, encodedRecord(r)...)
	}
	return b
}

// TestRestoreKeepsTheClusterItself checks that the restoring cluster keeps its own ID, CA and CA key.
func TestRestoreKeepsTheClusterItself(t *testing.T) {
	_, after := restoredOnto(t, 5000)
	if c := after.Cluster(); c == nil || c.ID != "cls_new" || !bytes.Equal(c.CAKey, statetest.Fill(48, 9)) {
		t.Fatalf("cluster: got %+v, want cls_new with its own CA key", c)
	}
	if after.Applied() != 3 {
		t.Errorf("at %d", after.Applied())
	}
}

// TestRestoreKeepsRevocations checks that a restore drops sessions, refresh tokens, invitations, device logins and
// pending requests, because they may have been revoked since the backup.
func TestRestoreKeepsRevocations(t *testing.T) {
	before, after := restoredOnto(t, 5000)
	for _, table := range []string{tableSessions, tableRefresh, tableInvitations, tableDevices, tableImports, tableSettingsRequests} {
		if len(encodedTable(before, table)) == 0 || len(encodedTable(after, table)) != 0 {
			t.Errorf("table %s is not emptied", table)
		}
	}
	if a := before.Tenant("ten-a").Approval(statetest.ApprovalOne); a == nil || a.State != entity.ApprovalPending {
		t.Fatal("no request waits: the test shows nothing")
	}
	if after.Tenant("ten-a").Approval(statetest.ApprovalOne) != nil {
		t.Error("a request waits again")
	}
	for _, a := range after.Tenant("ten-a").Applications() {
		if a.NotBefore != 5000 {
			t.Errorf("tokens of %s that were issued before the restore are good", a.ID)
		}
	}
	_, later := restoredOnto(t, 0)
	for _, a := range later.Tenant("ten-a").Applications() {
		if a.NotBefore != before.Application(a.ID).NotBefore {
			t.Error("a moment before which tokens are refused went back")
		}
	}
}
