package entity

import "time"

// RefreshLifetime is how long a refresh token is valid.
const RefreshLifetime = 30 * 24 * time.Hour

// maxClockSkew is the largest clock difference that is tolerated. A timestamp further in the future is attributed to a
// wrong clock.
const maxClockSkew = 15 * time.Minute

// FutureDated reports whether a stored time is so far ahead of the current time that it must have come from a wrong
// clock. Both times are in Unix milliseconds.
func FutureDated(at, now int64) bool { return at-now > maxClockSkew.Milliseconds() }

// ValidAt reports whether a credential is valid at the given time. It rejects a credential whose creation time is far
// in the future. Such a credential was issued while the clock was ahead, and would otherwise stay valid for longer than
// its lifetime.
func ValidAt(createdAt, expiresAt, now int64) bool {
	return now < expiresAt && !FutureDated(createdAt, now)
}
