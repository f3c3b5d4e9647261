package state

import (
	"fmt"
	"runtime"
	"testing"
	"unsafe"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const sharingTenant = "ten_0123456789abcdef"

func sharingKeyName(i int) string { return fmt.Sprintf("customer-%07d", i) }

// eachSharingStage creates used transit keys, loads them from their encoding, and then rewrites all their records. It
// calls inspect after each stage.
func eachSharingStage(t testing.TB, count int, inspect func(stage string, db *memdb.MemDB)) {
	use := func(id string) command.Command {
		return command.MergeUsage{Usage: []keys.Usage{{Key: id, Tenant: sharingTenant, Protected: 1}}}
	}

	db := New()
	cluster := statetest.NewCluster()
	cluster.Cluster.CommandVersion = 6
	statetest.MustApply(t, db, Apply, cluster, statetest.NewTenant(sharingTenant))
	for i := range count {
		name := sharingKeyName(i)
		c := statetest.NewContext(sharingTenant, name, statetest.KeyID(name, 1))
		c.Context.Format = entity.FormatTransit
		c.Context.Transit = &entity.TransitKey{Type: entity.TransitAES256}
		c.Version.TransitFormat = true
		create := command.CreateTransitKey{Context: c.Context, Versions: []keys.Version{c.Version}}
		statetest.MustApply(t, db, Apply, create, use(c.Version.ID))
	}
	inspect("created", db)

	loaded := New()
	txn := loaded.Txn(true)
	err := NewView(db, 0).EncodeItems(func(encoded []byte) error {
		_, err := DecodeItems(txn, encoded)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	txn.Compact()
	txn.Commit()
	if NewView(loaded, 0).Digest() != NewView(db, 0).Digest() {
		t.Fatal("loading changed the state digest")
	}
	inspect("loaded", loaded)

	for i := range count {
		name := sharingKeyName(i)
		id := statetest.KeyID(name, 1)
		configure := command.ConfigureTransitKey{Tenant: sharingTenant, Context: name, DeletionAllowed: new(true)}
		statetest.MustApply(t, loaded, Apply, configure, command.LeaseUsage{Key: id, Count: 1}, use(id))
	}
	inspect("rewritten", loaded)
}

func TestKeyRecordsShareStrings(t *testing.T) {
	interned.Lock()
	clear(interned.values) // so that it does not fill up during the test
	interned.Unlock()

	const count = 40 // more than one B-tree node
	eachSharingStage(t, count, func(stage string, db *memdb.MemDB) {
		txn := db.Txn(false)
		addresses := map[string]*byte{}
		for i := range count {
			c := first[entity.Context](txn, tableContexts, indexID, sharingTenant, sharingKeyName(i))
			v := first[keys.Version](txn, tableVersions, indexID, c.ActiveKey)
			u := first[keys.Usage](txn, tableUsage, indexID, v.ID)

			for _, s := range []string{
				c.Tenant, c.Name, c.ActiveKey, string(c.Algorithm), string(c.Transit.Type),
				v.Tenant, v.Context, v.ID, string(v.Algorithm), u.Tenant, u.Key,
			} {
				if earlier, seen := addresses[s]; seen && earlier != unsafe.StringData(s) {
					t.Fatalf("the %s records hold several copies of %q", stage, s)
				}
				addresses[s] = unsafe.StringData(s)
			}
		}
	})
}

// BenchmarkKeyMemory reports the live heap per transit key. Run it with -benchtime 1x.
func BenchmarkKeyMemory(b *testing.B) {
	liveHeap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}

	const count = 10_000
	before := liveHeap()
	eachSharingStage(b, count, func(stage string, db *memdb.MemDB) {
		b.ReportMetric((liveHeap()-before)/count, stage+"-B/key")
		runtime.KeepAlive(db)
	})
	b.ReportMetric(0, "ns/op")
}
