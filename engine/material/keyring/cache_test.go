package keyring

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/maypok86/otter/v2"

	"cryptoserve/engine/sensitive"
)

type availableHSM struct{ HSM }

func (availableHSM) DownSince() (time.Time, bool) { return time.Time{}, false }

func emptyKeyCache(t *testing.T, size int) *keyCache[sensitive.Bytes] {
	t.Helper()
	c, err := newKeyCache[sensitive.Bytes](availableHSM{}, time.Now, Config{CachedKeys: size})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// useNumberedKeys uses each of the keys 0 to n-1 once.
func useNumberedKeys(t *testing.T, c *keyCache[sensitive.Bytes], n int) {
	t.Helper()
	load := func(context.Context) (sensitive.Bytes, error) { return sensitive.New([]byte{1}), nil }
	for i := range n {
		id := strconv.Itoa(i)
		h, err := c.get(t.Context(), id, keyOwner{keyID: id}, load)
		if err != nil {
			t.Fatal(err)
		}
		h.Release()
	}
	c.cache.CleanUp()
}

func TestKeyCacheCountsHitsMissesAndEvictions(t *testing.T) {
	t.Parallel()
	c := emptyKeyCache(t, 10)
	useNumberedKeys(t, c, 4)
	useNumberedKeys(t, c, 15)
	want := KeyCacheStats{Hits: 4, Misses: 15, Evictions: 5, Keys: 10, Capacity: 10}
	if got := c.stats(""); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	c.evictAll()
	if got := c.stats("").Evictions; got != want.Evictions {
		t.Errorf("%d evictions after clearing the cache, want only the %d for lack of room", got, want.Evictions)
	}
}

func TestKeyCacheSweepsInBatches(t *testing.T) {
	t.Parallel()
	c := emptyKeyCache(t, 0)
	useNumberedKeys(t, c, sweepBatch+7)
	for i, want := range []int{sweepBatch, 7, 0} {
		checked := 0
		c.sweep(i == 0, func(keyOwner) bool {
			checked++
			return true
		})
		if checked != want {
			t.Errorf("sweep %d checked %d keys, want %d", i, checked, want)
		}
	}
	if left := len(slices.Collect(c.cache.Keys())); left != 0 {
		t.Errorf("%d unusable keys are still cached", left)
	}
}

type lostHSM struct{ HSM }

func (lostHSM) DownSince() (time.Time, bool) { return time.Now(), true }

func TestIdleKeysOutlastAnOutage(t *testing.T) {
	c := emptyKeyCache(t, 10)
	c.grace = time.Hour
	useNumberedKeys(t, c, 1)

	renewed := func() bool {
		c.cache.(*otter.Cache[string, any]).SetExpiresAfter("0", c.idle/2)
		before, _ := c.cache.GetEntryQuietly("0")
		c.followOutage()
		after, _ := c.cache.GetEntryQuietly("0")
		return after.ExpiresAtNano > before.ExpiresAtNano
	}
	if renewed() {
		t.Error("an idle key is kept although the HSM is available")
	}

	c.hsm = lostHSM{}
	if !renewed() {
		t.Error("an idle key expires during an outage")
	}
}
