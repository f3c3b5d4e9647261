package stamp

import "time"

// The ID of a history that follows a proven disk rollback holds its date, because every protocol version stores IDs. From
// the lowest bit, it has rollbackMark, 22 bits for the hours since 1970, and 40 random bits.
const (
	markBits     = 2
	markMask     = 1<<markBits - 1
	rollbackMark = 0b10

	hourBits = 22
	hourMask = 1<<hourBits - 1
)

// NewRollback returns a random ID for the history that starts when a disk rollback is discovered at the given time.
func NewRollback(at time.Time) uint64 {
	hours := uint64(at.Unix()/int64(time.Hour.Seconds())+1) & hourMask // #nosec G115 -- masked
	return (NewHistory()&^hourMask|hours)<<markBits | rollbackMark
}

// LastRollback returns the end of the hour in which the latest of the vector's disk rollbacks was discovered, or zero.
func (v Vector) LastRollback() time.Time {
	var hours int64
	for _, s := range v {
		if s.History&markMask == rollbackMark {
			hours = max(hours, int64(s.History>>markBits&hourMask)) // #nosec G115 -- masked
		}
	}

	if hours == 0 {
		return time.Time{}
	}
	return time.Unix(hours*int64(time.Hour.Seconds()), 0)
}
