package directory

import "time"

// RefreshLifetime is how long a refresh token is valid.
const RefreshLifetime = 30 * 24 * time.Hour

// maxClockSkew is the largest difference between clocks that does not indicate a wrong one.
const maxClockSkew = 15 * time.Minute

// FutureDated reports whether a stored time is so far ahead of now that a wrong clock must have written it. Both are
// in Unix milliseconds.
func FutureDated(at, now int64) bool { return at-now > maxClockSkew.Milliseconds() }

// ValidAt reports whether a credential is within its lifetime. One that was issued while the clock was ahead is not:
// it would outlive its lifetime by the offset.
func ValidAt(createdAt, expiresAt, now int64) bool {
	return now < expiresAt && !FutureDated(createdAt, now)
}
