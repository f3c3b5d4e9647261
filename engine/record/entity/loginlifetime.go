package entity

import (
	"cmp"
	"fmt"
	"time"

	"cryptoserve/engine/fault"
)

// The defaults of a LoginLifetime, which only an administrator may exceed, and its upper limit.
const (
	LoginTTL       = time.Hour
	WorkloadMaxTTL = 24 * time.Hour

	longestLoginSeconds = 3650 * 24 * 60 * 60
)

// LoginLifetime limits the tokens that workloads obtain by logging in. A zero field selects the default.
type LoginLifetime struct {
	TTLSeconds    int  `cbor:"1,keyasint,omitempty"` // until a token expires unless it is renewed
	MaxTTLSeconds int  `cbor:"2,keyasint,omitempty"` // until it expires regardless
	Periodic      bool `cbor:"3,keyasint,omitempty"` // it is renewable without a limit
}

// Durations returns the effective TTL and maximum TTL. The latter does not apply to a periodic token.
func (l LoginLifetime) Durations() (ttl, maxTTL time.Duration) {
	ttl = cmp.Or(time.Duration(l.TTLSeconds)*time.Second, LoginTTL)
	maxTTL = cmp.Or(time.Duration(l.MaxTTLSeconds)*time.Second, max(ttl, WorkloadMaxTTL))
	return min(ttl, maxTTL), maxTTL
}

// ExceedsDefault reports whether a token can live longer than by default.
func (l LoginLifetime) ExceedsDefault() bool {
	ttl, maxTTL := l.Durations()
	return l.Periodic || ttl > LoginTTL || maxTTL > WorkloadMaxTTL
}

func (l LoginLifetime) String() string {
	ttl, maxTTL := l.Durations()
	if l.Periodic {
		return fmt.Sprintf("%v, renewable without a limit", ttl)
	}
	return fmt.Sprintf("%v, renewable up to %v", ttl, maxTTL)
}

func (l LoginLifetime) check() error {
	switch {
	case l.TTLSeconds < 0 || l.TTLSeconds > longestLoginSeconds:
		return fault.BadField("ttl_seconds", "must be between 1 second and 3650 days")
	case l.MaxTTLSeconds < 0 || l.MaxTTLSeconds > longestLoginSeconds:
		return fault.BadField("max_ttl_seconds", "must be between 1 second and 3650 days")
	case l.MaxTTLSeconds != 0 && l.Periodic:
		return fault.BadField("max_ttl_seconds", "cannot be combined with periodic")
	case l.MaxTTLSeconds != 0 && l.TTLSeconds > l.MaxTTLSeconds:
		return fault.BadField("ttl_seconds", "must not exceed the maximum TTL")
	}
	return nil
}
