//go:build lifecycle && aging

package lifecycletest

import (
	"slices"
	"time"
)

// holding is something that a client keeps for the long term. It must work on every node until it expires.
type holding struct {
	name string
	use  func(*node) error
	// restorable is set if it must also work on a site that was restored from the first day's backup.
	restorable bool

	expires   time.Time    // zero means never
	announced func() error // succeeds while the cluster announces the expiry
	replace   func()       // obtains a successor after the expiry; may be nil
}

func (h *holding) expiresBy(t time.Time) bool { return !h.expires.IsZero() && h.expires.Before(t) }

func (a *aging) hold(h *holding) { a.holdings = append(a.holdings, h) }

func (a *aging) drop(h *holding) {
	a.holdings = filter(a.holdings, func(other *holding) bool { return other != h })
}

func (a *aging) checkHoldings(nodes ...*node) {
	for _, h := range slices.Clone(a.holdings) {
		a.checkHolding(h, nodes...)
	}
}

// checkHolding reports a broken holding once and continues without it, so that one run shows every violation.
func (a *aging) checkHolding(h *holding, nodes ...*node) {
	for _, n := range nodes {
		if err := a.retry(func() error { return h.use(n) }); err != nil {
			a.errorf("the %s has stopped working on %s: %v", h.name, n.name, err)
			a.drop(h)
			return
		}
	}
}

// checkAnnouncements verifies that each holding that expires within a period still works, and that its expiry is announced.
func (a *aging) checkAnnouncements(period time.Duration) {
	for _, h := range a.expiringBy(a.today().Add(period)) {
		a.checkHolding(h, a.members...)

		days := int(h.expires.Sub(a.today()).Round(day) / day)
		if err := a.retry(h.announced); err != nil {
			a.errorf("the %s expires unannounced in %d days: %v", h.name, days, err)
			continue
		}
		a.logf("the %s expires in %d days, as announced", h.name, days)
	}
}

func (a *aging) replaceExpired() {
	for _, h := range a.expiringBy(a.today()) {
		a.drop(h)
		if h.replace != nil {
			h.replace()
		}
	}
}

func (a *aging) expiringBy(t time.Time) []*holding {
	return filter(a.holdings, func(h *holding) bool { return h.expiresBy(t) })
}
