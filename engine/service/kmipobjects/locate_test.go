package kmipobjects_test

import (
	"context"
	"strconv"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/kmipobjects"
)

// TestLongScanIsQueued relies on the queue for lists rejecting a canceled request.
func TestLongScanIsQueued(t *testing.T) {
	f := newFixture(t)
	const count = 5000
	for i := range count {
		f.AddKMIPObject("db", strconv.Itoa(i), enginetest.KMIPKey())
	}
	for range 2 { // the first scan must end its turn
		if ids, _, err := f.Engine.KMIP.LocateObjects(t.Context(), f.call(), kmipobjects.Query{}); len(ids) != count {
			t.Fatalf("located %d objects: %v", len(ids), err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	scanned := 0
	_, _, err := f.Engine.KMIP.LocateObjects(ctx, f.call(), kmipobjects.Query{Match: func(kmipobjects.Object) bool {
		scanned++
		cancel()
		return true
	}})
	if fault.Of(err) != fault.Unavailable || scanned == count {
		t.Errorf("scanned %d objects: %v", scanned, err)
	}
}
