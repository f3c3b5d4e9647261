package state

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// atVersion sets the cluster protocol version of db.
func atVersion(db *memdb.MemDB, version uint32) *memdb.MemDB {
	edit(db, func(txn *memdb.Txn) {
		c := *first[entity.Cluster](txn, tableCluster, indexID, "")
		c.CommandVersion = version
		put(txn, tableCluster, &c)
	})
	return db
}

// setRecordCount sets a record counter to n without creating the records.
func setRecordCount(db *memdb.MemDB, table, tenant, creator string, n int) {
	edit(db, func(txn *memdb.Txn) {
		if err := txn.Insert(tableRecordCounts, &recordCount{table: table, tenant: tenant, creator: creator, n: n}); err != nil {
			panic(err)
		}
	})
}

// TestQuotas checks that a record over quota is rejected with the current count. A quota must not affect other tenants
// or commands that the previous release accepted, and the per-user quota does not apply to administrators.
func TestQuotas(t *testing.T) {
	creator, admin := statetest.UserID("ten-a", 1), statetest.UserID("ten-a", 2)
	application := func(tenant, by string) command.CreateApplication {
		return command.CreateApplication{Application: entity.Application{
			ID: "app_new", Tenant: tenant, Name: "new", Status: entity.Enabled, CreatedBy: by,
		}}
	}
	setRole := func(db *memdb.MemDB, id string, role entity.Role) {
		edit(db, func(txn *memdb.Txn) {
			u := *first[entity.User](txn, tableUsers, indexID, id)
			u.Roles = []entity.Role{role}
			put(txn, tableUsers, &u)
		})
	}
	for name, tt := range map[string]struct {
		tenant, creator string // whose counter is at the limit
		most            int
		version         uint32
		make            command.CreateApplication
		says            string
	}{
		"a developer's":            {"ten-a", creator, 500, 3, application("ten-a", creator), "the user has made 500 applications"},
		"a developer's, before":    {"ten-a", creator, 500, 2, application("ten-a", creator), ""},
		"an administrator's":       {"ten-a", admin, 500, 3, application("ten-a", admin), ""},
		"a tenant's":               {"ten-a", "", 100_000, 3, application("ten-a", admin), "the tenant has 100000 applications"},
		"a tenant's, and another":  {"ten-a", "", 100_000, 3, application("ten-b", ""), ""},
		"the cluster's":            {"", "", 1_000_000, 3, application("ten-b", ""), "the cluster has 1000000 applications"},
		"a tenant's, one below it": {"ten-a", "", 99_999, 3, application("ten-a", admin), ""},
	} {
		t.Run(name, func(t *testing.T) {
			db := atVersion(world(t), tt.version)
			setRole(db, creator, entity.Developer)
			setRole(db, admin, entity.Admin)
			setRecordCount(db, tableApplications, tt.tenant, tt.creator, tt.most)
			out := applyAll(t, db, tt.make)[0]
			if (out.Refused != 0) != (tt.says != "") || !strings.Contains(out.Detail, tt.says) {
				t.Errorf("%+v, want that it says %q", out, tt.says)
			}
		})
	}
}

// TestRecordCounts checks that the counters match the actual records, including after a snapshot restore and a tenant
// deletion.
func TestRecordCounts(t *testing.T) {
	check := func(db *memdb.MemDB) {
		t.Helper()
		want := map[recordCount]int{}
		eachRecord(t, db, func(table string, record any, _ []byte) {
			tenant, creator := tableNamed(table).ownerOf(record)
			if token, ok := record.(*entity.OpaqueToken); ok && token.Kind.FromLogin() {
				want[recordCount{table: countLoginTokens, tenant: tenant, creator: token.Application}]++
				want[recordCount{table: countLoginNetworks, tenant: token.Application, creator: token.Name}]++
			}
			if v, ok := record.(*entity.SecretVersion); ok {
				want[recordCount{table: countStoreBytes, tenant: tenant, creator: v.Store}] += v.Size
			}
			switch table {
			case tableApplications, tableBindings, tableSecrets, tableSecretVersions:
			case tableContexts, tableVersions, tableNamedKeys, tableUsers, tableTokens, tableSecretStores, tableIssuers:
				creator = ""
			case tableTenants:
				tenant = ""
			default:
				return
			}
			for table, n := range map[string]int{table: 1, countSecretBytes: secretBytes(record)} {
				want[recordCount{table: table}] += n
				if tenant != "" && n > 0 {
					want[recordCount{table: table, tenant: tenant}] += n
				}
				if creator != "" && n > 0 {
					want[recordCount{table: table, tenant: tenant, creator: creator}] += n
				}
			}
		})
		got := 0
		for _, has := range all[recordCount](db.Txn(false), tableRecordCounts, indexID) {
			n := has.n
			key := *has
			key.n = 0
			if want[key] != n {
				t.Errorf("%+v: %d, want %d", key, n, want[key])
			}
			if n > 0 {
				got++
			}
		}
		if got != len(want) || got == 0 {
			t.Errorf("%d tallies, want %d", got, len(want))
		}
	}
	db := world(t)
	check(db)
	copied := New()
	txn := copied.Txn(true)
	flush := batchCounts(txn)
	err := NewView(db, 0).EncodeItems(func(encoded []byte) error {
		_, err := DecodeItems(txn, encoded)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	flush()
	txn.Commit()
	check(copied)
	mustApply(t, db, deletion(10, 0), command.DeleteTenant{Tenant: "ten-a", At: 10})
	check(db)
}

// TestImportsAreEvicted checks that a user over the import limit loses their own oldest import. At the tenant limit,
// the user with the most imports loses one.
func TestImportsAreEvicted(t *testing.T) {
	db := atVersion(seeded(t), 3)
	n := 0
	begin := func(by string) string {
		t.Helper()
		n++
		c := statetest.NewImport("ten-a", fmt.Sprintf("import_%016x", n), 10+int64(n), 1<<40)
		c.Import.CreatedBy = by
		if out := applyAll(t, db, c)[0]; out.Refused != 0 {
			t.Fatalf("%s: got %+v, want success", by, out)
		}
		return c.Import.ID
	}
	has := func() map[string]int {
		count := map[string]int{}
		for _, i := range all[keys.Import](db.Txn(false), tableImports, indexID+"_prefix", "ten-a") {
			count[i.CreatedBy]++
		}
		return count
	}
	kept := begin("ben")
	oldest := begin("ann")
	for range maxImportsPerUser {
		begin("ann")
	}
	view := NewView(db, 0).Tenant("ten-a")
	if view.Import(oldest) != nil || view.Import(kept) == nil || has()["ann"] != maxImportsPerUser {
		t.Errorf("the wrong one gave way: %v", has())
	}
	for i := 0; n < maxImports+1; i++ { // one was already evicted
		begin(fmt.Sprintf("user-%d", i))
	}
	begin("cat")
	if count := has(); count["ann"] != maxImportsPerUser-1 || count["ben"] != 1 || count["cat"] != 1 {
		t.Errorf("in a full tenant: %d, %d, %d", count["ann"], count["ben"], count["cat"])
	}
	if out := applyAll(t, db, command.DropImport{Tenant: "ten-a", ID: kept}, command.DropImport{Tenant: "ten-a", ID: kept}); out[0].Refused != 0 ||
		out[1].Refused != fault.NotFound {
		t.Errorf("outcomes: got %+v, want success, then NotFound", out)
	}
}
