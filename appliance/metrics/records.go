package metrics

import (
	"sync"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// Records holds the metrics that require a scan of the replicated state.
type Records struct {
	Versions [keys.Destroyed + 1]int // key versions, by state
	// KeyUsed is the highest fraction of its message limit that any active key version has reserved for encryptions.
	// DecryptUsed is the highest fraction of its decryption budget that any application has used.
	KeyUsed, DecryptUsed float64
	ApprovalsWaiting     int
}

// CountRecords computes Records from a read-only view of the replicated state. It leaves DecryptUsed unset.
func CountRecords(view *cluster.View, now time.Time) (r Records) {
	for _, t := range view.Tenants() {
		tenant := view.Tenant(t.ID)
		for _, v := range tenant.Versions() {
			r.Versions[v.State]++
			if v.State == keys.Active {
				r.KeyUsed = max(r.KeyUsed, float64(v.Leased)/float64(keys.GCMRandomNonceLimit))
			}
		}
		for a := range tenant.ApprovalsIn(directory.Span{}) {
			if a.State == directory.ApprovalPending && a.ExpiresAt > now.UnixMilli() {
				r.ApprovalsWaiting++
			}
		}
	}
	return r
}

const (
	// recordsTTL is how long Records are cached.
	recordsTTL = time.Minute
	// countCostRatio is the minimum ratio of the time that a CountRecords result is cached to the time that it took to
	// compute. Counting therefore uses at most 1/2000 of one CPU.
	countCostRatio = 2000
)

// RecordsCache caches Records to keep scrapes cheap. Its zero value is ready to use, and it is safe for concurrent use.
type RecordsCache struct {
	mu      sync.Mutex
	expires time.Time
	last    Records
}

// Read returns the cached Records, calling count to refresh them if they have expired.
func (c *RecordsCache) Read(count func() Records) Records {
	c.mu.Lock()
	defer c.mu.Unlock()
	if began := time.Now(); !began.Before(c.expires) {
		c.last = count()
		ended := time.Now()
		c.expires = ended.Add(max(recordsTTL, countCostRatio*ended.Sub(began)))
	}
	return c.last
}
