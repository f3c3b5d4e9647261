package metrics

import (
	"sync"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/engine/record/keys"
)

// Records holds the metrics that require a scan of the replicated state.
type Records struct {
	Versions [keys.Destroyed + 1]int // key versions, by state
	// KeyUsed is the highest ratio of reserved encryptions to the message limit among all active key versions,
	// except convergent ones, which the limit neither rotates nor stops.
	// DecryptUsed is the highest ratio of usage to decryption budget among all applications.
	KeyUsed, DecryptUsed float64
	ApprovalsWaiting     int
}

// CountRecords computes Records from a read-only view of the replicated state. It leaves DecryptUsed and
// ApprovalsWaiting unset.
func CountRecords(view *cluster.View) (r Records) {
	for _, t := range view.Tenants() {
		tenant := view.Tenant(t.ID)
		for _, v := range tenant.Versions() {
			r.Versions[v.State]++
			if v.State != keys.Active || v.Leased == 0 {
				continue
			}

			convergent := v.TransitFormat && tenant.Context(v.Context).Convergent()
			if !convergent {
				r.KeyUsed = max(r.KeyUsed, float64(v.Leased)/float64(keys.GCMRandomNonceLimit))
			}
		}
	}
	return r
}

const (
	// recordsTTL is how long Records are cached.
	recordsTTL = time.Minute
	// countCostRatio limits the CPU cost of CountRecords. A result is cached for at least countCostRatio times as long
	// as it took to compute, so counting uses at most 1/2000 of one CPU.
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
