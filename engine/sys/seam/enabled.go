//go:build testseam

package seam

import "time"

// ForcesPacking is true.
const ForcesPacking = true

// Interval returns short.
func Interval(_, short time.Duration) time.Duration { return short }

// RoundDone prints RoundMarker.
func RoundDone() { println(RoundMarker) }

// RestoreCommand prints RestoreMarker and pauses.
func RestoreCommand() {
	println(RestoreMarker)
	time.Sleep(RestorePause)
}
