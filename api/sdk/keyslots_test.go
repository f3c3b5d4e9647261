package sdk

import (
	"strconv"
	"testing"
)

func TestFullKeyCacheEvictsOneIdleEntry(t *testing.T) {
	var cache keySlots
	busy, _ := cache.slot("busy")
	for i := range 3 * maxCachedKeys {
		if _, known := cache.slot(strconv.Itoa(i)); known {
			t.Fatalf("entry %d existed before its first use", i)
		}
		if got, want := len(cache.byName), min(i+2, maxCachedKeys); got != want {
			t.Fatalf("%d entries, want %d", got, want)
		}
		if again, _ := cache.slot("busy"); again != busy {
			t.Fatalf("entry %d evicted an entry that is in use", i)
		}
	}
}
