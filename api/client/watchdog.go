package client

import (
	"errors"
	"sync"
	"time"
)

// errStalled is why a stream was ended on which nothing moved.
var errStalled = errors.New("nothing moved for too long")

// watchdog ends a stream on which the server does nothing for some time. Time that passes in the source, or while the caller
// does something else with what was read, does not count.
type watchdog struct {
	timeout time.Duration

	mu             sync.Mutex
	timer          *time.Timer
	awaitingServer bool // somebody waits for the server
	readingSource  bool // the source is being read
}

// newWatchdog returns a watchdog that calls expired at most once. It starts out waiting for the server.
func newWatchdog(timeout time.Duration, expired func()) *watchdog {
	w := &watchdog{timeout: timeout, awaitingServer: true}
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

func (w *watchdog) update() {
	if w.awaitingServer && !w.readingSource {
		w.timer.Reset(w.timeout)
	} else {
		w.timer.Stop()
	}
}
