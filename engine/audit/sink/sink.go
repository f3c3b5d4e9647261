package sink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/audit"
)

const (
	// batchBytes is the approximate size of a batch, unless the sink is falling behind (see batchSize).
	batchBytes = 512 << 10
	// batchDelay is the pause after catching up, so that a busy log is sent in a few large batches.
	batchDelay = 100 * time.Millisecond
	// defaultTimeout bounds connecting, sending an HTTPS batch, and waiting for the next acknowledgment.
	defaultTimeout = 30 * time.Second
	// minBackoff is the initial retry delay. It doubles up to maxBackoff until the collector accepts a record.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 30 * time.Second
	// cursorLookupTimeout is the time limit for finding the last delivered record in the log when a sink starts.
	cursorLookupTimeout = 5 * time.Second
	// quietAttempts is the number of consecutive failed attempts after which a warning is logged. Earlier failures are
	// not logged, so that a brief collector restart causes no warning.
	quietAttempts = 3
	// cursorSaveInterval is how often the cursor (the position of the last delivered record) is saved to disk.
	cursorSaveInterval = 5 * time.Second
)

// Target is the protocol and address of a collector: RELP, HTTPS, Syslog or File.
type Target interface {
	open(ctx context.Context, o options) (collector, error)
	// ackDelay is how long the connection must stay open after a record was sent before the record counts as delivered.
	// It is 0 if the collector acknowledges records.
	ackDelay() time.Duration
}

type options struct {
	format  Format
	node    string
	started time.Time // when the sink was created
	timeout time.Duration
}

// collector is an open connection to a collector. It is not safe for concurrent use.
type collector interface {
	// send sends records and returns how many leading records the collector accepted.
	send(ctx context.Context, records []record) (int, error)
	// ended returns a channel that is closed when the collector closes the connection, or nil if that does not apply.
	ended() <-chan struct{}
	close()
}

// rejectedError means that a collector rejected a batch. It may still accept some of the batch's records.
type rejectedError struct{ response string }

func (e rejectedError) Error() string { return e.response }

// Config configures a Sink.
type Config struct {
	Name   string
	Log    *audit.Log
	Node   string // the node that owns the log
	Target Target
	Format Format
	// Cursor is the path of the file that identifies the last delivered record. The Store function writes that file and
	// must replace it atomically.
	Cursor string
	Store  func(path string, data []byte) error
	// Logger receives operational messages.
	Logger *slog.Logger

	timeout time.Duration // zero means defaultTimeout
}

// Sink forwards the records of a log to one collector.
type Sink struct {
	Config
	started time.Time

	// The following fields are owned by Run.
	reader     *audit.Reader // nil until the next read opens a reader
	read       audit.Mark    // the last record that was read
	batch      []record      // records that were read but not yet sent
	batchLimit int           // maximum records per send; the value batchBytes means no limit
	narrowed   bool          // batchLimit was reduced after a rejection
	size       batchSize
	backlog    bool // more records are waiting after this batch
	rejection  rejection
	bisecting  bool // looking for a record, at or before suspect, that causes disconnects
	suspect    uint64

	// The following fields are owned by checkpointLoop and, after it returns, by Run.
	stored     audit.Mark // the position in the cursor file
	saveFailed bool       // the last save failed

	mu          sync.Mutex
	cursor      cursor
	sent        uint64 // the last record sent; may be ahead of the cursor
	unacked     []pendingAck
	oldest      time.Time // timestamp of the oldest unsent record; zero if none
	failing     time.Time // when delivery started failing
	attempts    int       // consecutive failed attempts
	disconnects int       // consecutive disconnects with unacknowledged records
	lost        Gap
	rejected    Gap
}

// pendingAck is a record sent to a collector that does not acknowledge records. The record counts as delivered if the
// connection is still open at the deadline (pendingAck.at).
type pendingAck struct {
	audit.Mark
	at time.Time
}

// Gap summarizes records that the collector will never receive.
type Gap struct {
	Records     uint64 // number of records
	First, Last uint64 // sequence numbers
}

// add extends the gap with a later range of records.
func (g *Gap) add(first, last uint64) {
	if g.Records == 0 {
		g.First = first
	}
	g.Last = last
	g.Records += last - first + 1
}

// Status is the delivery status of a sink.
type Status struct {
	Name     string
	Waiting  uint64    // number of unsent records
	Oldest   time.Time // timestamp of the oldest unsent record; zero if none
	Failing  time.Time // when delivery started failing; zero if healthy
	Lost     Gap       // records removed before delivery, since startup
	Rejected Gap       // records rejected and replaced by placeholders, since startup
}

// New returns a sink that resumes at its saved cursor. Call Run to start forwarding.
func New(c Config) *Sink {
	if c.timeout == 0 {
		c.timeout = defaultTimeout
	}
	c.Logger = c.Logger.With("sink", c.Name)
	s := &Sink{Config: c, started: time.Now(), batchLimit: batchBytes}
	var err error
	if s.cursor, err = readCursor(c.Cursor, c.Name, c.Node); err != nil {
		c.Logger.Error("failed to read sink cursor; resending entire audit log", "error", err)
	}
	s.stored = s.cursor.Taken
	s.validateCursor()
	s.read, s.sent = s.cursor.Taken, s.cursor.Taken.Sequence
	return s
}

// Status returns the sink's delivery status.
func (s *Sink) Status() Status {
	durable := s.Log.Status().Durable
	s.mu.Lock()
	defer s.mu.Unlock()
	return Status{Name: s.Name, Waiting: durable - min(s.sent, durable), Oldest: s.oldest, Failing: s.failing, Lost: s.lost, Rejected: s.rejected}
}

// Needs reports whether the sink still needs the record with the given sequence number, because its delivery is not
// confirmed yet.
func (s *Sink) Needs(sequence uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cursor.Taken.Sequence < sequence
}

// Run forwards records until ctx is canceled.
func (s *Sink) Run(ctx context.Context) {
	var keeping sync.WaitGroup
	keeping.Go(func() { s.checkpointLoop(ctx) })
	for ctx.Err() == nil {
		began := time.Now()
		err := s.deliver(ctx)
		if ctx.Err() == nil {
			pause(ctx, s.noteFailure(err, time.Since(began)))
		}
	}
	s.rewind()
	keeping.Wait()
	s.saveCursor()
}

// validateCursor checks that the last delivered record is still in the log with the same hash. If the log ends earlier
// or has a different record there, it was rolled back, and the cursor is reset so that the whole log is sent again.
func (s *Sink) validateCursor() {
	taken, last := s.cursor.Taken, s.Log.Status().Durable
	known := taken.Sequence <= last
	oldest, err := s.Log.Oldest()
	if known && taken.Sequence > 0 && err == nil && taken.Sequence >= oldest { // otherwise the record was removed
		r := s.Log.ReadFrom(taken.Sequence)
		ctx, cancel := context.WithTimeout(context.Background(), cursorLookupTimeout) // Next blocks if the record is in a gap at the end of the log
		defer cancel()
		run, err := r.Next(ctx, 1)
		if err == nil && run.First == taken.Sequence { // otherwise the record was removed or is unreadable
			line, _, _ := bytes.Cut(run.Text, []byte("\n"))
			known = hashOf(line) == taken.Hash
		}
		_ = r.Close() // opened read-only
	}
	if !known {
		s.Logger.Error("audit log was rolled back; resending entire audit log",
			"taken", taken.Sequence, "last", last)
		s.cursor.Taken = audit.Mark{}
	}
}

// deliver connects to the collector and sends records until an error occurs or ctx is canceled.
func (s *Sink) deliver(ctx context.Context) error {
	if len(s.batch) == 0 && s.Log.Status().Durable > s.sent { // read first, so that Status reports the age of the backlog
		if err := s.readBatch(ctx); err != nil {
			return err
		}
	}
	to, err := s.Target.open(ctx, options{s.Format, s.Node, s.started, s.timeout})
	if err != nil {
		return err
	}
	live, end := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-to.ended():
			end(errClosedByCollector)
		case <-live.Done():
		}
	})
	err = s.sendAll(live, to)
	end(nil)
	watching.Wait()
	to.close()
	if s.Target.ackDelay() > 0 {
		s.noteDisconnect()
		s.rewind() // resend the unacknowledged records
	}
	return err
}

// sendAll sends existing and new records until an error occurs.
func (s *Sink) sendAll(ctx context.Context, to collector) error {
	s.mu.Lock()
	again := s.attempts > 0
	s.mu.Unlock()

	for {
		if len(s.batch) == 0 {
			s.noteIdle()
			if err := s.readBatch(ctx); err != nil {
				return err
			}
		}
		if s.rejection.needsPlaceholder(s.batch[0].sequence) {
			if err := s.sendPlaceholder(ctx, to); err != nil {
				return err
			}
		}

		records := s.batch[:min(len(s.batch), s.batchLimit)]
		n, err := s.sendRecords(ctx, to, records)
		if n > 0 {
			s.noteDelivered(&records[n-1])
			s.batch = s.batch[n:]
		}

		if err != nil {
			s.size.noteFailure(time.Now())
			response, rejected := errors.AsType[rejectedError](err)
			if n == 0 && (rejected || again) {
				s.batchLimit = max(1, len(records)/2) // bisect to isolate a rejected record
				s.narrowed = rejected && len(records) > 1
			}
			if n == 0 && rejected && len(records) == 1 {
				s.noteRejection(&records[0], response.response)
			}
			return err
		}

		again = false
		s.batchLimit = min(2*s.batchLimit, batchBytes)
		if len(s.batch) == 0 && !s.backlog {
			pause(ctx, batchDelay)
		}
	}
}

// readBatch reads the next records, blocking until at least one is available.
func (s *Sink) readBatch(ctx context.Context) error {
	if s.reader == nil {
		s.reader = s.Log.ReadFrom(s.sent + 1)
	}
	limit := s.size.next(s.backlog, s.Status().Waiting, time.Now())
	run, err := s.reader.Next(ctx, limit)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		s.rewind()
		return fmt.Errorf("read audit log: %w", err)
	}
	s.batch = s.batch[:0]
	s.backlog = len(run.Text) > batchBytes/2
	if run.StartsSegment || run.First != s.read.Sequence+1 {
		s.read = audit.Mark{} // the previous line's hash is unknown
	}
	var changed []uint64
	for sequence, text := run.First, run.Text; len(text) > 0; sequence++ {
		end := bytes.IndexByte(text, '\n')
		r := record{sequence: sequence, line: text[:end]}
		if r.tampered = detectTampering(r.line, s.read.Hash); r.tampered != "" {
			changed = append(changed, sequence)
		}
		s.batch = append(s.batch, r)
		s.read = audit.Mark{Sequence: sequence, Hash: hashOf(r.line)}
		text = text[end+1:]
	}
	if len(changed) > 0 {
		s.Logger.Error("detected tampered audit records; run 'cryptoserved audit verify DIR'",
			"first", changed[0], "records", len(changed))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.oldest = timeOf(s.batch[0].line)
	if next := s.sent + 1; next > 1 && run.First > next {
		if run.AfterGap {
			s.Logger.Error("audit log has a gap; the missing records cannot be forwarded", "first", next, "last", run.First-1)
		} else {
			s.noteLost(next, run.First-1)
		}
	}
	return nil
}

// noteLost counts records that were removed before delivery. The caller must hold s.mu.
func (s *Sink) noteLost(first, last uint64) {
	if first = max(first, s.lost.Last+1); first > last {
		return
	}
	s.lost.add(first, last)
	s.Logger.Error("audit records were removed before they were forwarded", "first", first, "last", last, "records", last-first+1)
}

// rewind resets the read position to the record after the cursor.
func (s *Sink) rewind() {
	if s.reader != nil {
		_ = s.reader.Close() // opened read-only
	}
	s.reader = nil
	s.batch = nil
	s.backlog = false

	s.mu.Lock()
	defer s.mu.Unlock()
	s.read, s.sent, s.unacked = s.cursor.Taken, s.cursor.Taken.Sequence, nil
}

// noteIdle records that the batch was sent. A backlog keeps its age until the next batch is read.
func (s *Sink) noteIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()

	caughtUp := s.Log.Status().Durable <= s.sent
	if caughtUp || !s.backlog {
		s.oldest = time.Time{}
	}
	if caughtUp && len(s.unacked) == 0 {
		s.failing = time.Time{}
	}
}

// noteDelivered records that all records up to and including the given one were sent. If the collector does not
// acknowledge records, they count as delivered only after the target's ackDelay.
func (s *Sink) noteDelivered(last *record) {
	taken := audit.Mark{Sequence: last.sequence, Hash: hashOf(last.line)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = last.sequence
	if wait := s.Target.ackDelay(); wait == 0 || s.bisecting {
		s.cursor.Taken = taken
		s.bisecting = s.bisecting && last.sequence < s.suspect
		s.noteWorking()
	} else if n := len(s.unacked); n > 0 && time.Until(s.unacked[n-1].at) > wait {
		s.unacked[n-1].Mark = taken // merge nearby entries to keep the list at about 30
	} else {
		s.unacked = append(s.unacked, pendingAck{taken, time.Now().Add(wait + wait/30)})
	}
}

// noteWorking resets the failure state. The caller must hold s.mu.
func (s *Sink) noteWorking() {
	if s.attempts >= quietAttempts {
		s.Logger.Info("audit forwarding recovered", "after", time.Since(s.failing).Round(time.Second))
	}
	s.attempts, s.disconnects, s.failing = 0, 0, time.Time{}
}

// noteFailure records a failed delivery attempt and returns the delay before the next one. The duration argument is how
// long the failed attempt lasted.
func (s *Sink) noteFailure(err error, lived time.Duration) time.Duration {
	s.mu.Lock()
	if lived > maxBackoff && s.oldest.IsZero() { // a long-lived idle connection was healthy
		s.noteWorking()
	}
	narrowed := s.narrowed
	if s.narrowed = false; !narrowed { // retrying with a smaller batch does not count as an attempt
		s.attempts++
	}
	if s.failing.IsZero() && (!errors.Is(err, errClosedByCollector) || !s.oldest.IsZero()) {
		s.failing = time.Now()
	}
	tries := s.attempts
	s.mu.Unlock()
	if narrowed {
		return minBackoff
	}
	if tries == quietAttempts {
		s.Logger.Warn("failed to forward audit records; will retry", "error", err)
	}
	if tries >= quietAttempts {
		s.rewind() // close the segment so that retention can reclaim its disk space
	}
	return min(minBackoff<<min(tries-1, 16), maxBackoff)
}

// checkpointLoop periodically advances the cursor past the records that now count as delivered, and saves it to disk.
// It runs until ctx is canceled.
func (s *Sink) checkpointLoop(ctx context.Context) {
	settle, store := time.NewTicker(time.Second), time.NewTicker(cursorSaveInterval)
	defer settle.Stop()
	defer store.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-settle.C:
			s.ackPending()
		case <-store.C:
			s.saveCursor()
		}
	}
}

// ackPending advances the cursor past the records whose ackDelay has elapsed while the connection stayed open.
func (s *Sink) ackPending() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.unacked) > 0 && !time.Now().Before(s.unacked[0].at) {
		s.cursor.Taken, s.unacked = s.unacked[0].Mark, s.unacked[1:]
		s.noteWorking()
	}
}

// saveCursor persists the cursor if it has moved.
func (s *Sink) saveCursor() {
	s.mu.Lock()
	c := s.cursor
	s.mu.Unlock()
	if c.Taken == s.stored {
		return
	}
	err := s.Store(s.Cursor, c.text())
	if err == nil {
		s.stored = c.Taken
	} else if !s.saveFailed {
		s.Logger.Error("failed to save sink cursor; records may be resent after a restart", "error", err)
	}
	s.saveFailed = err != nil
}

// pause sleeps for d or until ctx is canceled.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// Group is the set of sinks for one log.
type Group []*Sink

// Status returns the delivery status of each sink.
func (g Group) Status() []Status {
	list := make([]Status, 0, len(g))
	for _, s := range g {
		list = append(list, s.Status())
	}
	return list
}

// Needed implements audit.RetentionConfig.Needed. It retains undelivered records unless the disk is nearly full.
func (g Group) Needed(span audit.Span, nearlyFull bool) bool {
	return !nearlyFull && slices.ContainsFunc(g, func(s *Sink) bool { return s.Needs(span.Last) })
}
