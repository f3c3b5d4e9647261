//go:build !testseam

// Package seam lets the lifecycle test speed up a daemon and follow its progress. Without the build tag testseam, its
// functions do nothing, and nothing in a released binary can enable them.
package seam

import "time"

// ForcesPacking makes the lifecycle test's daemon keep its small tables as a node keeps large ones.
const ForcesPacking = false

// Interval returns normal, or short in the lifecycle test's daemon. It must not change any logic.
func Interval(normal, short time.Duration) time.Duration { return normal }

// RoundDone marks the end of a round of periodic tasks.
func RoundDone() {}

// RestoreCommand marks the moment before an in-place restore proposes a command.
func RestoreCommand() {}
