package seam

import "time"

// The lines that the lifecycle test's daemon prints to standard error.
const (
	RoundMarker   = "lifecycle: round done"
	RestoreMarker = "lifecycle: restore command"
)

// RestorePause is how long that daemon waits after RestoreMarker, so that the test can kill it between two commands.
const RestorePause = 30 * time.Millisecond
