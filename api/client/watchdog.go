package client

import (
	"errors"
	"sync"
	"time"
)

// errStalled is the cancellation cause of a stream that exceeded the idle timeout.
var errStalled = errors.New("idle timeout exceeded")

// watchdog cancels a stream when the server is idle for too long. Time spent reading the source or between the caller's
// reads does not count.
type watchdog struct {
	timeout time.Duration

	mu             sync.Mutex
	timer          *time.Timer
	awaitingServer bool      // the caller is blocked on the server
	readingSource  bool      // the source is being read
	changed        time.Time // when either was last set
}

// newWatchdog returns a watchdog that calls the "expired" callback at most once. Its initial state is waiting for the
// server.
func newWatchdog(timeout time.Duration, expired func()) *watchdog {
	w := &watchdog{timeout: timeout, awaitingServer: true, changed: time.Now()}
	w.timer = time.AfterFunc(timeout, expired)
	return w
}

// setAwaitingServer records whether the caller is waiting for the server.
func (w *watchdog) setAwaitingServer(yes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.awaitingServer = yes
	w.update()
}

// setReadingSource records whether the source is being read.
func (w *watchdog) setReadingSource(yes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readingSource = yes
	w.update()
}

// idleSince returns when the current wait for the server began.
func (w *watchdog) idleSince() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.readingSource {
		return time.Now()
	}
	return w.changed
}

func (w *watchdog) update() {
	w.changed = time.Now()
	if w.awaitingServer && !w.readingSource {
		w.timer.Reset(w.timeout)
	} else {
		w.timer.Stop()
	}
}
