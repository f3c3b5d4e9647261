package hsm

import "time"

// A store is unstable while it has lost flapLimit connections within the last flapWindow.
const (
	flapLimit  = 3
	flapWindow = 5 * time.Minute
)

// flapHistory holds the times at which a store lost its latest connections, oldest first. A store that reconnects
// immediately looks available at almost any moment, so only its history shows the problem.
type flapHistory [flapLimit]time.Time

func (h *flapHistory) record(now time.Time) {
	copy(h[:], h[1:])
	h[flapLimit-1] = now
}

func (h *flapHistory) unstable(now time.Time) bool {
	return !h[0].IsZero() && now.Sub(h[0]) < flapWindow
}
