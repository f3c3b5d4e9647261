package testbed

import "time"

// FreezeClock stops the fixture's clock so that the test controls elapsed time.
func (w *Fixture) FreezeClock() { w.Frozen.Store(w.Now().UnixNano()) }

// Advance moves the frozen clock forward by d.
func (w *Fixture) Advance(d time.Duration) { w.Frozen.Add(int64(d)) }
