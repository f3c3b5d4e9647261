package entity

import (
	"cmp"
	"fmt"
	"time"

	"cryptoserve/engine/record/keys"
)

// issuingLag is how long, in milliseconds, a node that misses a write can go on issuing message keys: one lease.
const issuingLag = 15_000

// lastKeyExpiry returns when the last message key of a lifetime expires, if a write ends their issuing at the given time.
func lastKeyExpiry(written int64, seconds uint16) int64 {
	if seconds == 0 {
		return 0
	}
	return written + issuingLag + int64(seconds)*1000
}

// RememberMessageKeys keeps track of the issued message keys if a change at the given time lowers their lifetime.
func (c *Context) RememberMessageKeys(before *Context, now int64) {
	if c.ClientKeySeconds < before.ClientKeySeconds {
		c.EarlierKeysExpire = max(c.EarlierKeysExpire, lastKeyExpiry(now, before.ClientKeySeconds))
	}
}

// MessageKeysExpire returns the time by which all message keys of a version have expired, if the version was replaced at
// the given time. It returns 0 if none was valid then.
func (c *Context) MessageKeysExpire(replaced int64) int64 {
	earlier := min(c.EarlierKeysExpire, lastKeyExpiry(replaced, ClientKeySecondsMax))
	expiry := max(earlier, lastKeyExpiry(replaced, c.ClientKeySeconds))
	if expiry <= replaced {
		return 0
	}
	return (expiry + 999) / 1000 * 1000 // it is shown in whole seconds
}

// ContextKeys looks up a tenant's contexts and key versions.
type ContextKeys interface {
	Context(name string) *Context
	Version(keyID string) *keys.Version
	keys.VersionIndex
}

// MessageKeysValid reports whether applications may still write under a version, and until when. For a version that has
// not been replaced, that time assumes that it is replaced now.
func MessageKeysValid(tenant ContextKeys, v *keys.Version, now time.Time) (until time.Time, valid bool) {
	c := tenant.Context(v.Context)
	if c == nil || v.KeyName != "" {
		return time.Time{}, false
	}

	replaced := now.UnixMilli()
	if v.DeactivatedAt != 0 {
		replaced = v.DeactivatedAt
	} else if v.ID != c.ActiveKey { // v was suspended or compromised
		if next := cmp.Or(v.Successor(tenant), tenant.Version(c.ActiveKey)); next != nil {
			replaced = next.CreatedAt
		}
	}

	until = time.UnixMilli(c.MessageKeysExpire(replaced))
	return until, until.After(now)
}

// ReplacedKeysLifetime returns how long applications may still write under any of the given versions of a context that
// has been replaced or deactivated.
func ReplacedKeysLifetime(tenant ContextKeys, versions []*keys.Version, now time.Time) time.Duration {
	var longest time.Duration
	for _, v := range versions {
		c := tenant.Context(v.Context)
		isCurrent := c != nil && v.ID == c.ActiveKey && v.DeactivatedAt == 0
		if isCurrent {
			continue
		}

		if until, valid := MessageKeysValid(tenant, v, now); valid {
			longest = max(longest, until.Sub(now))
		}
	}
	return longest
}

// MessageKeyWarning returns a warning if applications may still write under a version, and otherwise "". It is for the
// steps that message keys never delay: a rotation, a suspension and a compromise.
func MessageKeyWarning(tenant ContextKeys, v *keys.Version, now time.Time) string {
	until, valid := MessageKeysValid(tenant, v, now)
	if !valid {
		return ""
	}
	return fmt.Sprintf("Applications may hold message keys of version %d until %s, and keep writing data that only this "+
		"version decrypts. Rewrap after that time, while the version is usable.", v.Number, until.UTC().Format(time.RFC3339))
}
