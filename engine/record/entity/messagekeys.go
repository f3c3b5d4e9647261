package entity

import (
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
}

// MessageKeyWarning returns a warning if applications may still write under a version, and otherwise "".
func MessageKeyWarning(tenant ContextKeys, v *keys.Version, now time.Time) string {
	c := tenant.Context(v.Context)
	if c == nil || v.KeyName != "" {
		return ""
	}

	replaced := now.UnixMilli()
	if active := tenant.Version(c.ActiveKey); v.DeactivatedAt != 0 {
		replaced = v.DeactivatedAt
	} else if active != nil && active.ID != v.ID { // v was suspended or compromised
		replaced = active.CreatedAt
	}

	expiry := time.UnixMilli(c.MessageKeysExpire(replaced))
	if !expiry.After(now) {
		return ""
	}
	return fmt.Sprintf("Applications may hold message keys of version %d until %s, and keep writing data that only this "+
		"version decrypts. Rewrap after that time, while the version is usable.", v.Number, expiry.UTC().Format(time.RFC3339))
}
