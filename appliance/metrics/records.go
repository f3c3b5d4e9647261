package metrics

import (
	"sync"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// Records are numbers of which each takes a look at many records.
type Records struct {
	Versions [keys.Destroyed + 1]int // of keys, by state
	// KeyUsed is how much of the messages that one key may encrypt the active version with the most has drawn, DecryptUsed how much of its
	// budget for decryption the application that is nearest to it: 1 is all.
	KeyUsed, DecryptUsed float64
	ApprovalsWaiting     int
}

// CountRecords counts what a view holds. DecryptUsed is not in it.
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
	// countCostRatio limits counting to this fraction (1/n) of one CPU, by caching a slow count for longer.
	countCostRatio = 2000
)

// RecordsCache keeps Records for a while, since scrapes must cost little. Its zero value is ready, and goroutines may share it.
type RecordsCache struct {
	mu      sync.Mutex
	expires time.Time
	last    Records
}

// Read returns what count returned a short time ago, or returns now.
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
