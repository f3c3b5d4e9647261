package entity

import (
	"cmp"
	"math"
	"time"
)

// SecretRetention limits the versions of a secret. The zero value keeps them all.
type SecretRetention struct {
	// MaxVersions is the number of versions that a write leaves unpruned, or 0 for no limit.
	MaxVersions uint32 `cbor:"1,keyasint,omitempty"`
	// MaxVersionsSet tells a 0 that a client wrote, and expects to read back, from the default.
	MaxVersionsSet bool `cbor:"2,keyasint,omitempty"`
	// DeleteAfter is the time until a new or undeleted version is soft-deleted, in milliseconds, or 0 for no limit.
	DeleteAfter int64 `cbor:"3,keyasint,omitempty"`
}

// RetentionChange is an update of a SecretRetention. A nil field keeps the current value.
type RetentionChange struct {
	MaxVersions *uint32 `cbor:"1,keyasint,omitempty"`
	DeleteAfter *int64  `cbor:"2,keyasint,omitempty"`
}

// With returns the settings after a change.
func (r SecretRetention) With(c RetentionChange) SecretRetention {
	if c.MaxVersions != nil {
		r.MaxVersions, r.MaxVersionsSet = *c.MaxVersions, true
	}
	if c.DeleteAfter != nil {
		r.DeleteAfter = *c.DeleteAfter
	}
	return r
}

// SameLimits reports whether both settings have the same effect.
func (r SecretRetention) SameLimits(o SecretRetention) bool {
	return r.MaxVersions == o.MaxVersions && r.DeleteAfter == o.DeleteAfter
}

// Valid reports whether DeleteAfter is a non-negative time.Duration.
func (r SecretRetention) Valid() bool {
	return r.DeleteAfter >= 0 && r.DeleteAfter <= math.MaxInt64/int64(time.Millisecond)
}

// Lifetime returns DeleteAfter as a duration.
func (r SecretRetention) Lifetime() time.Duration {
	return time.Duration(r.DeleteAfter) * time.Millisecond
}

// Expiry returns the ExpiresAt of a version that is written or undeleted at the given time.
func (r SecretRetention) Expiry(at int64) int64 {
	if r.DeleteAfter == 0 {
		return 0
	}
	return at + r.DeleteAfter
}

// RetentionOf returns the limits that apply to one of the store's secrets. As in Vault, the larger number of versions
// and the shorter time apply if both have a setting.
func (s *SecretStore) RetentionOf(secret *Secret) SecretRetention {
	a, b := s.Retention, secret.Retention
	if s.Unversioned {
		a.MaxVersions = 1
	}
	return SecretRetention{
		MaxVersions: max(a.MaxVersions, b.MaxVersions),
		DeleteAfter: min(cmp.Or(a.DeleteAfter, b.DeleteAfter), cmp.Or(b.DeleteAfter, a.DeleteAfter)),
	}
}
