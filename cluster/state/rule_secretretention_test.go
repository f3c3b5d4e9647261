package state

import (
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

func removeDB(newest uint32) command.ScheduleSecretDestruction {
	c := destroyDB()
	c.Newest = newest
	return c
}

func TestPrunedVersionsLeaveRoomForOtherWriters(t *testing.T) {
	db, writer := worldAtProtocol(t, 5), statetest.AppID("ten-a")
	store := statetest.NewSecretStore("ten-a", "store-2")
	store.Store.Name, store.Store.Unversioned = "attic", true
	write := func(number uint32) command.Command {
		c := writeDB(number)
		c.Version.Store, c.ErasePrunedAt = "attic", 1
		return c
	}
	mustApply(t, db, noApprovals, store, write(1))
	setRecordCount(db, tableSecretVersions, "ten-a", writer, 50_000)
	setRecordCount(db, tableSecretVersions, "ten-a", "", 89_998)
	mustApply(t, db, write(2), write(3))
	setRecordCount(db, tableSecretVersions, "ten-a", writer, 49_998) // and two pruned versions
	if out := applyAll(t, db, write(4))[0]; out.Cause != command.CauseQuota || !strings.HasPrefix(out.Detail, "the writer") {
		t.Errorf("in a tenant that is nearly full: %+v", out)
	}
	mustApply(t, db, statetest.Changed(writeDB(1), func(c *command.PutSecret) { c.Version.CreatedBy = "other" }))
	setRecordCount(db, tableSecretVersions, "ten-a", "", 100_000)
	if out := applyAll(t, db, write(4))[0]; out.Cause != command.CauseQuota || !strings.HasPrefix(out.Detail, "the tenant") {
		t.Errorf("at the tenant's quota: %+v", out)
	}
}

func TestErasureFreesEveryQuota(t *testing.T) {
	for _, protocol := range []uint32{4, 5} {
		db := worldAtProtocol(t, protocol)
		usage := func() secretUsage {
			count := func(name string) int { return countRecords(db.Txn(false), name, "ten-a", "") }
			return secretUsage{count(tableSecrets), count(tableSecretVersions), count(countSecretBytes)}
		}
		mustApply(t, db, noApprovals, shredDue)
		before := usage()
		if mustApply(t, db, writeDB(1), removeDB(1), shredDue); protocol == 4 {
			mustApply(t, db, statetest.Changed(writeDB(2), func(c *command.PutSecret) { c.Replaces = 0 }), removeDB(2), shredDue)
			edit(db, releaseErasedPaths)
		}
		if after := usage(); after != before {
			t.Errorf("erased at protocol version %d: the usage is %+v, want %+v", protocol, after, before)
		}
	}
}

func TestDestructionSparesANewSecretAtItsPath(t *testing.T) {
	db, stale, again := worldAtProtocol(t, 5), removeDB(1), writeDB(1)
	stale.SecretCreatedAt = again.Version.CreatedAt
	again.Version.CreatedAt++
	edit(db, startFirstHistory)
	mustApply(t, db, noApprovals, writeDB(1), stale)
	before := NewView(db, 50).KeyInventory()
	mustApply(t, db, again)
	requireRefused(t, db, stale, fault.Conflict)
	if n := NewView(db, 60).KeyInventory().MissingFrom(before, nil); n != 1 {
		t.Errorf("an older backup lacks %d keys", n)
	}
}
