package state

import (
	"fmt"
	"sync"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
)

// TestViewIsSharedByGoroutines reads one view from several goroutines while its keys are deleted from the database.
// The keys span more frames than the cache holds, so the readers also evict each other's frames.
func TestViewIsSharedByGoroutines(t *testing.T) {
	const (
		keysPerFrame = 4
		keyCount     = 3 * frameCacheSize * keysPerFrame
		readers      = 4
	)
	db, _, _ := restarted(t, snapshotFrames(t, NewView(manyImported(t, keyCount), 0), keysPerFrame), nil, nil)
	view := NewView(db, 0)
	if !view.HasDiskKeys() {
		t.Fatal("no keys are stored on disk")
	}
	digest := view.Digest()

	var wg sync.WaitGroup
	for reader := range readers {
		wg.Go(func() {
			for i := range keyCount {
				id := fmt.Sprintf("old-%06d", (i+reader*keyCount/readers)%keyCount)
				if k := view.Tenant("ten-a").LegacyKey(id); k == nil || k.KeyID != id {
					t.Errorf("LegacyKey(%q) = %+v", id, k)
					return
				}
			}
			if view.Digest() != digest {
				t.Error("the digest of the view changed")
			}
		})
	}
	defer wg.Wait()
	edit(db, func(txn *memdb.Txn) { dropLegacy(txn, "ten-a", 1) })
	mustApply(t, db, statetest.NewTenant("ten-c"))
	if k := tenantA(db).LegacyKey("old-000000"); k != nil {
		t.Errorf("a new view still has the deleted key %+v", k)
	}
}
