package audit

import (
	"sync/atomic"
	"time"
)

// overdueAfter is how long records may wait for one disk operation before the log counts as stalled. It outlasts the
// pause that a virtual machine's backup causes, and leaves a client with a deadline of 5 s time to try another node.
const overdueAfter = 3500 * time.Millisecond

// Stalled returns how long records have waited for the disk if they are overdue, and 0 otherwise. It takes no lock.
//
// A node must start no request while its log is stalled. Append keeps waiting, so that an operation which has already
// taken effect gets its record and returns its result.
func (l *Log) Stalled() time.Duration {
	waited := max(l.diskWait.elapsed(), l.spareWait.elapsed())
	if waited < overdueAfter {
		return 0
	}
	return waited
}

// stopwatch times a wait. Its zero value is stopped.
type stopwatch struct {
	began atomic.Int64 // nanoseconds since stopwatchEpoch
}

// stopwatchEpoch carries a reading of the monotonic clock, and precedes every measurement.
var stopwatchEpoch = time.Now().Add(-time.Second)

// start does nothing if the stopwatch is running.
func (s *stopwatch) start() { s.began.CompareAndSwap(0, int64(time.Since(stopwatchEpoch))) }

func (s *stopwatch) stop() { s.began.Store(0) }

func (s *stopwatch) elapsed() time.Duration {
	began := s.began.Load()
	if began == 0 {
		return 0
	}
	return time.Since(stopwatchEpoch) - time.Duration(began)
}
