package auditing

import (
	"context"
	"log/slog"
	"time"

	"cryptoserve/engine/audit"
)

const (
	// segmentCheckWait is how long retention waits for a check. A slower check continues, and a later pass uses its result.
	segmentCheckWait = 30 * time.Second
	// segmentCheckValidity is how long a success is used. It must outlast retention's scan of the segment.
	segmentCheckValidity = 45 * time.Minute
	// segmentCheckRetry is how long a failure is used.
	segmentCheckRetry = 5 * time.Minute
)

// segmentCheck is the result of reading a segment back from the archive.
type segmentCheck struct {
	first, last uint64
	at          time.Time
	err         error
}

func (c *segmentCheck) appliesTo(s audit.Span) bool {
	age := time.Since(c.at)
	return c.first == s.First && c.last == s.Last && (age < segmentCheckRetry || c.err == nil && age < segmentCheckValidity)
}

// failed reports a recent failure. It expires because retention may stop asking, as after an increase of audit.keep.
func (c *segmentCheck) failed(now time.Time) bool {
	return c.err != nil && now.Sub(c.at) <= maxArchiveLag
}

// pending reports whether a segment still has to be uploaded.
func (a *Archive) pending(s audit.Span) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.current != nil && !a.current.writer.Uploaded(s)
}

// Needed reports whether a segment must be kept because its records have not recently been read back from the archive.
// It starts that check if necessary, and blocks for up to segmentCheckWait.
func (a *Archive) Needed(s audit.Span) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if t := a.current; t != nil && t.startCheck != nil && !t.checking && t.writer.Uploaded(s) && !t.check.appliesTo(s) {
		t.checking = true
		done := t.startCheck(s)
		a.mu.Unlock()
		<-done
		a.mu.Lock()
	}
	t := a.current // the target may have changed
	return t != nil && (!t.writer.Uploaded(s) || !t.check.appliesTo(s) || t.check.err != nil)
}

// enableChecks lets Needed check segments until ctx is canceled. A check has its own goroutine, so that a hung share
// cannot stall the retention worker, which also compresses segments.
func (a *Archive) enableChecks(ctx context.Context, t *archiveTarget, log *slog.Logger) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.writer.Rewrote = func(first, last uint64) {
		log.Warn("audit records were missing from the archive and were uploaded again; run 'cryptoserved audit verify-archive TARGET'",
			"target", t.Name, "first", first, "last", last)
	}
	t.startCheck = func(s audit.Span) <-chan struct{} {
		waiting, done := context.WithTimeout(ctx, segmentCheckWait)
		go func() {
			defer done()
			err := t.writer.Confirm(ctx, s)
			if err != nil && ctx.Err() == nil {
				log.Error("failed to verify archived audit records; keeping their segment", "target", t.Name, "error", err)
			}
			a.mu.Lock()
			defer a.mu.Unlock()
			t.checking, t.check = false, segmentCheck{s.First, s.Last, time.Now(), err}
		}()
		return waiting.Done()
	}
}
