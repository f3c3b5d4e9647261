package entity

import (
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/keys"
)

// A lookup is a request for an HMAC or convergent ciphertext that names no key version. Clients find rows by the result.

// LookupRecords is the part of a tenant's state that IsConvergent and LastLookup read.
type LookupRecords interface {
	Context(name string) *Context
	Usage(keyID string) *keys.Usage
}

// VersionsByID finds a tenant's key versions.
type VersionsByID interface {
	Version(id string) *keys.Version
}

// Keeps reports whether a rotation has kept v for the context's lookups. Both may be nil.
func (c *Context) Keeps(v *keys.Version) bool { return c != nil && v != nil && c.LookupKey == v.ID }

// UsesKept reports whether v is kept and has not been retired, by a minimum version or a destruction. A suspended or
// compromised version is not retired: its lookups fail, because another version's results would silently miss every row.
func (c *Context) UsesKept(v *keys.Version) bool {
	if !c.Keeps(v) {
		return false
	}

	blocked := v.Number < c.MinimumVersion || c.Transit != nil && v.Number < c.Transit.MinEncryption
	destroyed := v.DestroyAt != 0 || v.State == keys.Destroyed
	return !blocked && !destroyed
}

// KeptVersion returns the replaced version that serves the lookups of the context's own key. It returns nil if the active
// version serves them, or if c is nil.
func (c *Context) KeptVersion(tenant VersionsByID) *keys.Version {
	if c == nil || c.LookupKey == "" {
		return nil
	}
	if v := tenant.Version(c.LookupKey); c.UsesKept(v) {
		return v
	}
	return nil
}

// LookupVersion returns the version that serves the lookups of the context's own key.
func (c *Context) LookupVersion(tenant VersionsByID) *keys.Version {
	if kept := c.KeptVersion(tenant); kept != nil {
		return kept
	}
	return tenant.Version(c.ActiveKey)
}

// HasDefaultSchedule reports whether RotationDays may come from a data classification, and not from a user. Records from
// before cluster protocol version 9 do not tell, and clients repeat the period when they change the classification. So
// every period that a classification can yield counts as a default, unless ScheduleSet is set.
func (c *Context) HasDefaultSchedule() bool {
	return c.Layers != nil && !c.ScheduleSet && classify.IsRotationPeriod(uint32(c.RotationDays))
}

// IsConvergent reports whether a version, which may be nil, computes convergent ciphertexts.
func IsConvergent(tenant LookupRecords, v *keys.Version) bool {
	return v != nil && v.TransitFormat && tenant.Context(v.Context).Convergent()
}

// LastLookup returns when a version, which may be nil, last served a lookup, in Unix milliseconds, or 0 if it never has.
func LastLookup(tenant LookupRecords, v *keys.Version) int64 {
	if v == nil {
		return 0
	}

	usage := tenant.Usage(v.ID)
	if usage == nil {
		return 0
	}
	return usage.WithLookups(IsConvergent(tenant, v)).LastLookup
}
