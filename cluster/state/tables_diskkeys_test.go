package state

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// frames simulates the snapshot frames that stay on disk. A nil frame is unreadable.
type frames [][]byte

func (f frames) Frame(i int) ([]byte, error) {
	if f[i] == nil {
		return nil, errDisk
	}
	return f[i], nil
}

var errDisk = errors.New("the disk is dead")

// snapshotFrames encodes v as snapshot frames with the given number of records per frame.
func snapshotFrames(t testing.TB, v *View, each int) (all frames) {
	t.Helper()
	n := 0
	if err := v.EncodeItems(func(encoded []byte) error {
		if n%each == 0 {
			all = append(all, nil)
		}
		n++
		all[len(all)-1] = append(all[len(all)-1], encoded...)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// load feeds frames to a Loader and returns those that it leaves on disk.
func load(t testing.TB, l *Loader, all frames) (left frames) {
	t.Helper()
	for _, f := range all {
		_, leave, err := l.LoadFrame(f)
		if err != nil {
			t.Fatal(err)
		}
		if leave {
			left = append(left, f)
		}
	}
	return left
}

func panicOnReadError(err error) { panic(err) }

// restarted returns the state after a start from a snapshot. If known is set, it is used as the summary from an earlier
// start.
func restarted(t testing.TB, all frames, known []byte, shelf frames) (db *memdb.MemDB, left frames, summary []byte) {
	t.Helper()
	db = New()
	edit(db, func(txn *memdb.Txn) {
		l := NewLoader(txn)
		if known != nil {
			if err := l.LoadSummary(known); err != nil {
				t.Fatal(err)
			}
			all = slices.DeleteFunc(slices.Clone(all), func(f []byte) bool {
				return slices.ContainsFunc(shelf, func(g []byte) bool { return &f[0] == &g[0] })
			})
		}
		if left = load(t, l, all); known != nil {
			left = shelf
		}
		var err error
		if summary, err = l.Summary(); err != nil {
			t.Fatal(err)
		}
		l.AttachFrames(left, panicOnReadError)
	})
	return db, left, summary
}

// importer draws random changes to the imported keys of a state.
type importer struct {
	tenants map[uint32]string // owner of each live master key
	masters uint32
}

func (i *importer) draw(t *rapid.T) func(*memdb.Txn) command.Outcome {
	number := func(name string, n int) int { return rapid.IntRange(0, n-1).Draw(t, name) }
	if len(i.tenants) == 0 || number("new master key", 8) == 0 {
		i.masters++
		m := statetest.NewMaster([]string{"ten-a", "ten-b"}[number("tenant", 2)], i.masters)
		i.tenants[m.Number] = m.Tenant
		return func(txn *memdb.Txn) command.Outcome { put(txn, tableMasters, &m); return accepted }
	}
	all := slices.Sorted(maps.Keys(i.tenants))
	master := all[number("master key", len(all))]
	tenant := i.tenants[master]
	switch number("change", 8) {
	case 0:
		delete(i.tenants, master)
		return func(txn *memdb.Txn) command.Outcome {
			return destroyLegacy(txn, command.DestroyLegacy{Tenant: tenant, Master: master, At: 1 << 40, Reason: "over"})
		}
	case 1:
		id, sealed := fmt.Sprintf("old-%d", number("id", 30)), append(keys.Mark(2), statetest.Fill(90, 1)...)
		return func(txn *memdb.Txn) command.Outcome {
			k := legacyKey(txn, tenant, id)
			if k == nil || len(k.Sealed) == 0 {
				return contextNotFound
			}
			return replace(txn, tableLegacy, k, func(n *keys.LegacyKey) { n.Sealed = sealed })
		}
	default:
		c := command.ImportLegacy{Tenant: tenant}
		for n := range 1 + number("keys", 12) {
			k := statetest.NewLegacy(tenant, statetest.Orchard, fmt.Sprintf("old-%d", (number("first id", 30)+n)%30), master).Keys[0]
			if number("pair", 3) == 0 {
				k.Algorithm, k.Sealed = algs.AES256GCMMLKEM768, statetest.Fill(90, 1)
			}
			if !slices.ContainsFunc(c.Keys, func(o keys.LegacyKey) bool { return o.KeyID == k.KeyID }) {
				c.Keys = append(c.Keys, k)
			}
		}
		return func(txn *memdb.Txn) command.Outcome { return importLegacy(txn, c) }
	}
}

// sameImported checks that two views agree on every query about imported keys.
func sameImported(t *rapid.T, want, got *View) {
	if want.Digest() != got.Digest() || want.CountLegacyKeys() != got.CountLegacyKeys() || !reflect.DeepEqual(want.MasterNeeds(5), got.MasterNeeds(5)) {
		t.Fatal("another state")
	}
	for _, tenant := range []string{"ten-a", "ten-b"} {
		a, b := want.Tenant(tenant), got.Tenant(tenant)
		if x, y := slices.Collect(a.LegacyKeys()), slices.Collect(b.LegacyKeys()); !reflect.DeepEqual(x, y) {
			t.Fatalf("%s has %d keys, not %d", tenant, len(y), len(x))
		}
		if !reflect.DeepEqual(a.LegacyCounts(), b.LegacyCounts()) {
			t.Fatal("other counts")
		}
		for i := range 31 {
			if id := fmt.Sprintf("old-%d", i); !reflect.DeepEqual(a.LegacyKey(id), b.LegacyKey(id)) {
				t.Fatalf("%s of %s: %+v, not %+v", id, tenant, b.LegacyKey(id), a.LegacyKey(id))
			} else if !reflect.DeepEqual(a.LegacyKey(id), b.LegacyKeyUniformTime(id)) {
				t.Fatalf("%s of %s: %+v", id, tenant, b.LegacyKeyUniformTime(id))
			}
		}
	}
}

// TestDiskKeysMatchMemory applies the same changes to two states. One keeps all keys in memory. The other offloads them
// to snapshots with varying frame sizes, written while changes continue, and restarts from those snapshots.
func TestDiskKeysMatchMemory(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	base := world(t)
	edit(base, func(txn *memdb.Txn) {
		replace(txn, tableCluster, first[entity.Cluster](txn, tableCluster, indexID, ""), func(c *entity.Cluster) { c.CommandVersion = 3 })
	})
	rapid.Check(t, func(rt *rapid.T) {
		memory, disk := base.Snapshot(), base.Snapshot()
		i := importer{tenants: map[uint32]string{1: "ten-a", 2: "ten-b"}, masters: 2}
		change := func() {
			do := i.draw(rt)
			var outcomes [2]command.Outcome
			for n, db := range []*memdb.MemDB{memory, disk} {
				edit(db, func(txn *memdb.Txn) { outcomes[n] = do(txn) })
			}
			if outcomes[0] != outcomes[1] {
				rt.Fatalf("outcomes: got %+v and %+v, want them equal", outcomes[0], outcomes[1])
			}
			sameImported(rt, NewView(memory, 0), NewView(disk, 0))
		}
		for range rapid.IntRange(1, 8).Draw(rt, "snapshots") {
			for range rapid.IntRange(0, 6).Draw(rt, "before") {
				change()
			}
			each := rapid.IntRange(1, 9).Draw(rt, "records in a frame")
			before := NewView(disk, 0)
			if rapid.Bool().Draw(rt, "restart") {
				all := snapshotFrames(t, before, each)
				again, left, summary := restarted(t, all, nil, nil)
				if disk = again; left != nil && rapid.Bool().Draw(rt, "once more") {
					disk, _, _ = restarted(t, all, summary, left)
				}
				sameImported(rt, NewView(memory, 0), NewView(disk, 0))
				continue
			}
			l := NewLoader(nil)
			left := load(t, l, snapshotFrames(t, before, each))
			for range rapid.IntRange(0, 3).Draw(rt, "while it is written") {
				change()
			}
			edit(disk, func(txn *memdb.Txn) { l.SwitchFrames(txn, before, left, panicOnReadError) })
			sameImported(rt, NewView(memory, 0), NewView(disk, 0))
			for part := range slices.Chunk(before.LegacyKeysInMemory(), 3) {
				if rapid.Bool().Draw(rt, "change meanwhile") {
					change()
				}
				edit(disk, func(txn *memdb.Txn) { Unload(txn, part) })
				sameImported(rt, NewView(memory, 0), NewView(disk, 0))
			}
		}
	})
}

// manyImported returns world with n more imported keys in ten-a, which sort before those of ten-b.
func manyImported(t testing.TB, n int) *memdb.MemDB {
	t.Helper()
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		for i := range n {
			put(txn, tableLegacy, &statetest.NewLegacy("ten-a", statetest.Orchard, fmt.Sprintf("old-%06d", i), 1).Keys[0])
		}
	})
	return db
}

// TestOffloadedKeysLeaveMemory checks that offloaded keys are evicted from memory unless they share a frame with other
// records.
func TestOffloadedKeysLeaveMemory(t *testing.T) {
	db := manyImported(t, 1000)
	before := NewView(db, 0)
	l := NewLoader(nil)
	left := load(t, l, snapshotFrames(t, before, 7))
	edit(db, func(txn *memdb.Txn) { l.SwitchFrames(txn, before, left, panicOnReadError) })
	edit(db, func(txn *memdb.Txn) { Unload(txn, before.LegacyKeysInMemory()) })
	again, _, _ := restarted(t, snapshotFrames(t, before, 7), nil, nil)
	for name, v := range map[string]*View{"at run time": NewView(db, 0), "after a start": NewView(again, 0)} {
		if in := len(v.LegacyKeysInMemory()); in > 2*6 || v.CountLegacyKeys() != 1002 || !v.HasDiskKeys() {
			t.Errorf("%s: %d of %d keys are in memory", name, in, v.CountLegacyKeys())
		}
	}
	// Keys return to memory when too few remain to fill a frame.
	edit(db, func(txn *memdb.Txn) { dropLegacy(txn, "ten-a", 1) })
	after := NewView(db, 0)
	l = NewLoader(nil)
	if left := load(t, l, snapshotFrames(t, after, 7)); left != nil {
		t.Fatal("a frame stays there")
	}
	edit(db, func(txn *memdb.Txn) { l.SwitchFrames(txn, after, nil, panicOnReadError) })
	if v := NewView(db, 0); v.HasDiskKeys() || len(v.LegacyKeysInMemory()) != 1 || v.Digest() != after.Digest() {
		t.Errorf("%d keys are in memory", len(v.LegacyKeysInMemory()))
	}
}

// TestDiskKeysOnFailedDisk checks that a read error is reported to the state's owner and that no snapshot is written
// without the keys.
func TestDiskKeysOnFailedDisk(t *testing.T) {
	db := New()
	var told error
	all := snapshotFrames(t, NewView(manyImported(t, 100), 0), 7)
	edit(db, func(txn *memdb.Txn) {
		l := NewLoader(txn)
		left := load(t, l, all)
		clear(left)
		l.AttachFrames(left, func(err error) { told = err })
	})
	v := NewView(db, 0)
	if k := v.Tenant("ten-a").LegacyKey("old-000050"); k != nil || !errors.Is(told, errDisk) {
		t.Errorf("LegacyKey: got %+v, %v, want nil and errDisk reported", k, told)
	}
	if err := v.EncodeItems(func([]byte) error { return nil }); !errors.Is(err, errDisk) {
		t.Errorf("a snapshot was written: %v", err)
	}
}

// TestLegacyKeysAreReadInOnePlace checks that tableLegacy is not accessed through generic helpers such as first, all
// and drop, which see only the keys in memory.
func TestLegacyKeysAreReadInOnePlace(t *testing.T) {
	testenv.Convention(t)
	direct := regexp.MustCompile(`\b(first|all|drop|dropAll|dropWhere|recordExists|First|Get|LowerBound)(\[[^]]*\])?\(([\w.]+, )?tableLegacy\b`)
	files, err := filepath.Glob("*.go")
	if err != nil || len(files) < 20 {
		t.Fatalf("source files: got %v, %v, want at least 20", files, err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") || name == "tables_legacykeys.go" || name == "snapshot_offload.go" {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := direct.Find(source); found != nil {
			t.Errorf("%s: %s misses the keys on the disk: use the functions of tables_legacykeys.go", name, found)
		}
	}
}

// TestLegacyKeysAdded checks that only imported keys are counted. Other re-encrypted keys are always in memory.
func TestLegacyKeysAdded(t *testing.T) {
	sealed := command.ResealKeys{Keys: []command.ResealedKey{{Of: command.InVersion}, {Of: command.InLegacyKey}, {Of: command.InApplication}}}
	if n := LegacyKeysAdded(sealed); n != 1 {
		t.Errorf("LegacyKeysAdded: got %d, want 1", n)
	}
	guarded := command.RestoreStep{Writes: []command.RestoreWrite{{Table: tablesByName[tableContexts].number}, {Table: legacyTableNumber}}}
	if n := LegacyKeysAdded(command.RestoreRecords{Steps: []command.RestoreStep{guarded}}); n != 1 {
		t.Errorf("a guarded restore step counts as %d keys", n)
	}
	if n := LegacyKeysAdded(statetest.NewLegacy("ten-a", "orchard", "old", 1)); n != 1 {
		t.Errorf("LegacyKeysAdded: got %d, want 1", n)
	}
}

// TestSummaryFormatIsStable pins the on-disk summary encoding. Changing it requires a new format number.
func TestSummaryFormatIsStable(t *testing.T) {
	var frame []byte
	for _, id := range []string{"old-1", "old-2"} {
		pair := statetest.NewLegacy("ten-a", "orchard", id, 1).Keys[0]
		pair.Algorithm, pair.Sealed = algs.AES256GCMMLKEM768, statetest.Fill(90, 1)
		encoded, err := encodeItem(legacyTableNumber, &pair)
		if err != nil {
			t.Fatal(err)
		}
		frame = append(frame, encoded...)
	}
	l := NewLoader(nil)
	load(t, l, frames{frame})
	got, err := l.Summary()
	if err != nil {
		t.Fatal(err)
	}
	const want = "a2016c74656e2d61006f6c642d32000281a6016574656e2d6102676f726368617264030104764145532d3235362d47434d2b4d4c2d4b454d2d373638050106024c74656e2d61006f6c642d3100440a979b5c"
	if hex.EncodeToString(got) != want {
		t.Errorf("encoding: got %x, want %s", got, want)
	}
	if err := NewLoader(nil).LoadSummary(got[:len(got)-1]); err == nil {
		t.Error("a part of a summary is taken")
	}
	// A duplicate key must be rejected.
	if _, _, err := NewLoader(nil).LoadFrame(append(frame, frame...)); !errors.Is(err, errOrder) {
		t.Errorf("LoadFrame: got %v, want errOrder", err)
	}
}
