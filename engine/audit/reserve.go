package audit

// Reserve names the share of Config.ReserveBytes that a record may use when no next segment can be allocated. The shares
// are separate, so that other activity does not keep an operator from freeing the disk.
type Reserve uint8

// The shares, in ascending order of importance.
const (
	ReserveNone          Reserve = iota // applications
	ReserveFailedLogins                 // which anyone can cause
	ReserveWrites                       // any user's writes, such as revocations
	ReserveOperators                    // whatever else an operator does
	ReserveLogins                       // the steps of a login before its user is known
	ReserveRecoveryReads                // the pages on an operator's way to a shorter retention period
	ReserveRecovery                     // the login, the change and its approval
	reserveRetention                    // the removal of segments
)

func (r Reserve) share(reserveBytes int64) int64 {
	const whole = 32
	parts := [...]int64{
		ReserveFailedLogins: 2, ReserveWrites: 8, ReserveOperators: 8, ReserveLogins: 4, ReserveRecoveryReads: 7,
		ReserveRecovery: 2, reserveRetention: 1,
	}
	return reserveBytes * parts[r] / whole
}

// reserveUse counts the bytes that each share has used in the active segment. A restart resets it, which gives the
// remaining space to the most important shares.
type reserveUse [reserveRetention + 1]int64

// take reports whether a line fits into the bytes that are left in the last segment, and counts it if so.
func (used *reserveUse) take(r Reserve, line, left, reserveBytes int64) bool {
	if line <= left-reserveBytes {
		return true
	}

	exceedsShare := used[r]+line > r.share(reserveBytes)
	if exceedsShare && r < ReserveRecovery {
		return false
	}

	for higher := r + 1; higher <= reserveRetention; higher++ {
		left -= max(0, higher.share(reserveBytes)-used[higher])
	}
	if line > left {
		return false
	}

	used[r] += line
	return true
}
