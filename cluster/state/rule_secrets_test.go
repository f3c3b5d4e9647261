package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func writeDB(number uint32) command.PutSecret { return statetest.NewSecret("ten-a", "db", number) }

func destroyDB(versions ...uint32) command.ScheduleSecretDestruction {
	return statetest.SecretDestruction("ten-a", "db", versions...)
}

var (
	shredDue     = command.ShredSecrets{Tenant: "ten-a", At: statetest.ExpiryTime}
	deleteCellar = command.DeleteSecretStore{Tenant: "ten-a", Name: statetest.Cellar, At: statetest.ExpiryTime}
)

// secretWorld returns a state in which destructions need no approval and the secret "db" has versions 1 to n.
func secretWorld(t *testing.T, n uint32) *memdb.MemDB {
	t.Helper()
	db := worldAtProtocol(t, 4)
	mustApply(t, db, noApprovals, shredDue)
	for number := range n {
		mustApply(t, db, writeDB(number+1))
	}
	return db
}

// describeDB lists the versions of the secret "db", with "d" for deleted and "x" for scheduled for destruction.
func describeDB(v *View) string {
	var list []string
	for _, s := range v.Tenant("ten-a").SecretVersions(statetest.Cellar, "db") {
		list = append(list, fmt.Sprint(s.Number)+strings.Repeat("d", int(min(s.DeletedAt, 1)))+strings.Repeat("x", int(min(s.DestroyAt, 1))))
	}
	return strings.Join(list, " ")
}

func TestSecretRejections(t *testing.T) {
	write := func(change func(*command.PutSecret)) command.Command { return statetest.Changed(writeDB(1), change) }
	first := []command.Command{writeDB(1)}
	ref := writeDB(1).Version.SecretRef
	assertRejections(t, map[string]rejectionCase{
		"reserved store name": {statetest.Changed(statetest.NewSecretStore("ten-a", "store-2"), func(c *command.CreateSecretStore) {
			c.Store.Name = "transit"
		}), fault.Malformed, "store is not valid", nil},
		"duplicate store":   {statetest.NewSecretStore("ten-a", "store-2"), fault.Conflict, "already exists", nil},
		"store in use":      {deleteCellar, fault.Conflict, "not empty", nil},
		"no store":          {write(func(c *command.PutSecret) { c.Version.Store = "attic" }), fault.NotFound, "store does not", nil},
		"bad path":          {write(func(c *command.PutSecret) { c.Version.Path = "a//b" }), fault.Malformed, "not valid", nil},
		"number taken":      {writeDB(1), fault.Conflict, "concurrently", first},
		"number skipped":    {write(func(c *command.PutSecret) { c.Version.Number = 2 }), fault.Conflict, "concurrently", nil},
		"shred before time": {command.ShredSecrets{Tenant: "ten-a", At: statetest.ExpiryTime - 1}, fault.Conflict, "scheduled", nil},
		"no approval":       {destroyDB(1), fault.Forbidden, "needs approval", first},
		"unknown master key": {write(func(c *command.PutSecret) {
			c.Version.Sealed = append(keys.Mark(7), c.Version.Sealed...)
		}), fault.Conflict, "concurrently", nil},
		"check-and-set required meanwhile": {writeDB(1), fault.Conflict, "concurrently", []command.Command{
			command.SetSecretMetadata{Secret: ref, RequireCAS: new(true), By: "app", At: 5},
		}},
		"removed meanwhile": {writeDB(2), fault.Conflict, "concurrently", []command.Command{
			noApprovals, writeDB(1), statetest.Changed(destroyDB(), func(c *command.ScheduleSecretDestruction) { c.Newest = 1 }),
		}},
		"written after the request": {destroyDB(), fault.Conflict, "concurrently", []command.Command{noApprovals, writeDB(1)}},
	})
}

func TestSecretQuotas(t *testing.T) {
	writer := statetest.AppID("ten-a")
	for _, scope := range []struct {
		name, tenant, writer string
		limit                secretUsage
	}{
		{"writer", "ten-a", writer, secretUsage{25_000, 50_000, 32 << 20}},
		{"tenant", "ten-a", "", secretUsage{50_000, 100_000, 64 << 20}},
		{"cluster", "", "", secretUsage{250_000, 500_000, 512 << 20}},
	} {
		for count, room := range map[string]int{
			tableSecrets: scope.limit.secrets - 1, tableSecretVersions: scope.limit.versions - 1,
			countSecretBytes: scope.limit.bytes - 13, // two paths and a value
		} {
			db := secretWorld(t, 0)
			setRecordCount(db, count, scope.tenant, scope.writer, room)
			mustApply(t, db, writeDB(1))
			out := applyAll(t, db, statetest.NewSecret("ten-a", "other", 1))[0]
			if out.Cause != command.CauseQuota || !strings.HasPrefix(out.Detail, "the "+scope.name) {
				t.Errorf("%s of the %s: %+v", count, scope.name, out)
			}
		}
	}
	db := secretWorld(t, 2)
	labels := command.SetSecretMetadata{Secret: writeDB(1).Version.SecretRef, Labels: map[string]string{"a": "b"}, By: "app", At: 5}
	mustApply(t, db, labels, destroyDB(1, 2), shredDue, deleteCellar)
	for _, count := range []string{tableSecrets, tableSecretVersions, countSecretBytes} {
		if n := countRecords(db.Txn(false), count, "ten-a", ""); n != 0 {
			t.Errorf("%s is %d after everything was deleted", count, n)
		}
	}
}

func TestSecretDestructionIsPostponed(t *testing.T) {
	db := secretWorld(t, 1)
	mustApply(t, db, destroyDB(1), command.PostponeDeletions{Until: statetest.ExpiryTime, By: 1})
	requireRefused(t, db, shredDue, fault.Conflict)
}

func TestRestoreOfSecrets(t *testing.T) {
	ref := writeDB(1).Version.SecretRef
	emptyCellar := []command.Command{destroyDB(1, 2), shredDue, deleteCellar}
	for name, c := range map[string]struct {
		changes []command.Command
		// forward is the result of restoring the state before the changes over the state after them, and backward the
		// result of the opposite, as on a site that was rebuilt from an older backup.
		forward, backward string
		versions          uint32
	}{
		"newer version": {[]command.Command{writeDB(3)}, "1 2 3", "1 2 3", 3},
		"deleted":       {[]command.Command{command.SetSecretDeleted{Secret: ref, Deleted: true, At: 40}}, "1 2d", "1 2d", 2},
		"scheduled":     {[]command.Command{destroyDB(1)}, "1x 2", "1x 2", 2},
		"erased":        {[]command.Command{writeDB(3), destroyDB(1, 3), shredDue}, "2", "1x 2", 3},
		"store deleted": {emptyCellar, "", "1x 2x", 0},
		"store name reused": {
			append(slices.Clone(emptyCellar), statetest.NewSecretStore("ten-a", "store-2"), writeDB(1)), "1", "1 2x", 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := secretWorld(t, 2)
			older, before := takeBackup(t, db), NewView(db, 50)
			mustApply(t, db, c.changes...)
			after := restoreConsistently(t, older, NewView(db, 60))
			var versions uint32
			if s := secretOf(after.txn, ref); s != nil {
				versions = s.Versions
			}
			if got := describeDB(after); got != c.forward || versions != c.versions {
				t.Errorf("versions %q of %d, want %q of %d", got, versions, c.forward, c.versions)
			}
			if lost, _ := changedBy(older, NewView(db, 60)); strings.Contains(strings.Join(lost, "\n"), "secret") {
				t.Errorf("reported as lost: %q", lost)
			}
			if got := describeDB(restoreConsistently(t, takeBackup(t, db), before)); got != c.backward {
				t.Errorf("over the older state: versions %q, want %q", got, c.backward)
			}
		})
	}
}

// A store that outlived its deletion on a rebuilt site is in use again, so later restores must keep its secrets.
func TestRestoreOfAStoreThatOutlivedItsDeletion(t *testing.T) {
	db := secretWorld(t, 1)
	edit(db, func(txn *memdb.Txn) { markDeleted(txn, "ten-a", secretStoreOf(txn, "ten-a", statetest.Cellar).ID, 1) })
	older := takeBackup(t, db)
	mustApply(t, db, writeDB(2))
	if got := describeDB(restoreConsistently(t, older, NewView(db, 60))); got != "1 2" {
		t.Errorf("versions %q, want 1 and 2", got)
	}
}

func TestSecretsNeedTheirMasterKey(t *testing.T) {
	db := secretWorld(t, 1)
	edit(db, func(txn *memdb.Txn) {
		put(txn, tableMasterKeys, &entity.MasterKey{Generation: 2, ActiveAt: 1})
	})
	without := NewView(db, 50)
	mustApply(t, db, statetest.Changed(writeDB(2), func(c *command.PutSecret) {
		c.Version.Sealed = append(keys.Mark(2), c.Version.Sealed...)
	}))
	b, now := takeBackup(t, db), NewView(db, 50)
	if n := now.MasterNeeds(0)[2][keys.Need{What: keys.NeedSecret}]; n != 1 {
		t.Errorf("%d secrets need the master key", n)
	}
	if got := b.KeysUnder(2); len(got) != 1 || !strings.HasPrefix(got[0], "1 secret versions") {
		t.Errorf("the backup needs the master key for %q", got)
	}
	if n := now.KeyInventory().MissingFrom(without.KeyInventory(), nil); n != 1 {
		t.Errorf("an older backup lacks %d keys", n)
	}
}
