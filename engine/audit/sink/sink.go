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
	// batchBytes is about how much of the log is sent at once.
	batchBytes = 512 << 10
	// batchDelay is how long records gather behind a batch: a busy log is sent in few large ones.
	batchDelay = 100 * time.Millisecond
	// defaultTimeout is how long a collector may take for a connection, a batch by HTTPS or the next acknowledgement.
	defaultTimeout = 30 * time.Second
	// minBackoff is the time before another try. It doubles up to maxBackoff while nothing is taken.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 30 * time.Second
	// cursorLookupTimeout bounds the search for the last record that the collector took.
	cursorLookupTimeout = 5 * time.Second
	// quietAttempts are failures in a row that nobody is told of: a collector that restarts.
	quietAttempts = 3
	// cursorSaveInterval is the time between two writes of the cursor.
	cursorSaveInterval = 5 * time.Second
)

// Target is a kind of collector with its address: RELP, HTTPS, Syslog or File.
type Target interface {
	open(ctx context.Context, o options) (collector, error)
	// ackDelay is how long a connection must stay open after a record before it counts as delivered; 0 if the collector
	// acknowledges records.
	ackDelay() time.Duration
}

type options struct {
	format  Format
	node    string
	started time.Time // when the program started
	timeout time.Duration
}

// collector is an open way to a collector. One goroutine uses it.
type collector interface {
	// send gives records to the collector and returns how many of them, from the first on, it has.
	send(ctx context.Context, records []record) (int, error)
	// ended is closed when the collector has ended the connection; nil when that does not matter.
	ended() <-chan struct{}
	close()
}

// rejectedError means that a collector rejected a batch. It may want a part of it.
type rejectedError struct{ response string }

func (e rejectedError) Error() string { return e.response }

// Config says what is sent where.
type Config struct {
	Name   string // of the sink
	Log    *audit.Log
	Node   string // whose log it is
	Target Target
	Format Format
	// Cursor is the file that says what the collector has, and Store replaces a file as a whole.
	Cursor string
	Store  func(path string, data []byte) error
	// Logger gets what an operator should know.
	Logger *slog.Logger

	timeout time.Duration // zero means defaultTimeout
}

// Sink sends the records of a log to one collector.
type Sink struct {
	Config
	started time.Time

	// Of Run.
	reader     *audit.Reader // nil while the next record is still to be found
	read       audit.Mark    // the last record that was read
	batch      []record      // what was read and is not sent yet
	batchLimit int           // how many records are sent at once; batchBytes is all of a batch, since none has as many
	narrowed   bool          // fewer than at the last try
	began      time.Time     // when the batch was read
	backlog    bool          // more waits behind it
	rejection  rejection
	bisecting  bool // a record up to suspect may be why the collector ends each connection
	suspect    uint64

	// Of keep, and then of Run.
	stored     audit.Mark // what the file of the cursor says
	saveFailed bool       // it could not be written

	mu          sync.Mutex
	cursor      cursor
	sent        uint64 // the last record that was sent; the cursor may be behind it
	unacked     []pendingAck
	oldest      time.Time // when the first record was written that waits; zero while none does
	failing     time.Time // since when the collector takes nothing
	attempts    int       // how often since then
	disconnects int       // connections since then that ended behind records that had not settled
	lost        Gap
	rejected    Gap
}

// pendingAck is a record that counts as taken at a time.
type pendingAck struct {
	audit.Mark
	at time.Time
}

// Gap are records that the collector will not get.
type Gap struct {
	Records     uint64 // how many; 0 is none
	First, Last uint64 // sequence numbers
}

// add counts records behind the others.
func (g *Gap) add(first, last uint64) {
	if g.Records == 0 {
		g.First = first
	}
	g.Last = last
	g.Records += last - first + 1
}

// Status is how a sink stands.
type Status struct {
	Name     string
	Waiting  uint64    // records that were not sent yet
	Oldest   time.Time // when the first of them was written; zero while none waits
	Failing  time.Time // since when the collector cannot be reached or takes nothing; zero while it does
	Lost     Gap       // removed before the collector had them, since the program started
	Rejected Gap       // refused by the collector, which has a stand-in for each, since the program started
}

// New returns a sink that sends nothing yet.
func New(c Config) *Sink {
	if c.timeout == 0 {
		c.timeout = defaultTimeout
	}
	c.Logger = c.Logger.With("sink", c.Name)
	s := &Sink{Config: c, started: time.Now(), batchLimit: batchBytes}
	var err error
	if s.cursor, err = readCursor(c.Cursor, c.Name, c.Node); err != nil {
		c.Logger.Error("what the collector has of the audit log is not known any more: all of it is sent again", "error", err)
	}
	s.stored = s.cursor.Taken
	s.validateCursor()
	s.read, s.sent = s.cursor.Taken, s.cursor.Taken.Sequence
	return s
}

// Status returns how the sink stands.
func (s *Sink) Status() Status {
	durable := s.Log.Status().Durable
	s.mu.Lock()
	defer s.mu.Unlock()
	return Status{Name: s.Name, Waiting: durable - min(s.sent, durable), Oldest: s.oldest, Failing: s.failing, Lost: s.lost, Rejected: s.rejected}
}

// Needs reports whether the collector may lack a record.
func (s *Sink) Needs(sequence uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cursor.Taken.Sequence < sequence
}

// Run sends records until ctx ends.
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

// validateCursor restarts from the beginning if the log lacks the last delivered record, which means that it was rolled
// back.
func (s *Sink) validateCursor() {
	taken, last := s.cursor.Taken, s.Log.Status().Durable
	known := taken.Sequence <= last
	oldest, err := s.Log.Oldest()
	if known && taken.Sequence > 0 && err == nil && taken.Sequence >= oldest { // else it was removed
		r := s.Log.ReadFrom(taken.Sequence)
		ctx, cancel := context.WithTimeout(context.Background(), cursorLookupTimeout) // a gap may be there, and nothing behind it yet
		defer cancel()
		run, err := r.Next(ctx, 1)
		if err == nil && run.First == taken.Sequence { // else it was removed, or reading it again fails
			line, _, _ := bytes.Cut(run.Text, []byte("\n"))
			known = hashOf(line) == taken.Hash
		}
		_ = r.Close() // it only reads
	}
	if !known {
		s.Logger.Error("the audit log is not the one that the collector has a part of, so all of it is sent again: an older copy was put back",
			"taken", taken.Sequence, "last", last)
		s.cursor.Taken = audit.Mark{}
	}
}

// deliver connects to the collector and sends records until that fails or ctx ends.
func (s *Sink) deliver(ctx context.Context) error {
	if len(s.batch) == 0 && s.Log.Status().Durable > s.sent { // so that Status knows how old they are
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
		s.rewind() // what is not settled comes again
	}
	return err
}

// sendAll sends what the log has and gets, until it fails.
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
			response, rejected := errors.AsType[rejectedError](err)
			if n == 0 && (rejected || again) {
				s.batchLimit = max(1, len(records)/2) // so that all but what it does not take gets through
				s.narrowed = rejected && len(records) > 1
			}
			if n == 0 && rejected && len(records) == 1 {
				s.noteRejection(&records[0], response.response)
			}
			return err
		}
		again, s.batchLimit = false, min(2*s.batchLimit, batchBytes)
		if len(s.batch) == 0 {
			rest := batchDelay
			if s.backlog { // to catch up takes half of a processor at most
				rest = min(rest, time.Since(s.began))
			}
			pause(ctx, rest)
		}
	}
}

// readBatch reads the next records, and waits for them if there are none.
func (s *Sink) readBatch(ctx context.Context) error {
	if s.reader == nil {
		s.reader = s.Log.ReadFrom(s.sent + 1)
	}
	run, err := s.reader.Next(ctx, batchBytes)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		s.rewind()
		return fmt.Errorf("the audit log cannot be read: %w", err)
	}
	s.batch = s.batch[:0]
	s.began, s.backlog = time.Now(), len(run.Text) > batchBytes/2
	if run.StartsSegment || run.First != s.read.Sequence+1 {
		s.read = audit.Mark{} // what the record goes on from was not read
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
		s.Logger.Error("somebody changed the audit log: run 'cryptoserved audit verify' on its folder. The collector gets these records with a mark",
			"first", changed[0], "records", len(changed))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.oldest = timeOf(s.batch[0].line)
	if next := s.sent + 1; next > 1 && run.First > next {
		if run.AfterGap {
			s.Logger.Error("the audit log goes on behind a gap: whatever it had there, the collector does not get", "first", next, "last", run.First-1)
		} else {
			s.noteLost(next, run.First-1)
		}
	}
	return nil
}

// noteLost counts records that are not in the log any more. The lock is held.
func (s *Sink) noteLost(first, last uint64) {
	if first = max(first, s.lost.Last+1); first > last {
		return
	}
	s.lost.add(first, last)
	s.Logger.Error("records of the audit log were removed before the collector had them", "first", first, "last", last, "records", last-first+1)
}

// rewind has the next read begin behind what the collector has.
func (s *Sink) rewind() {
	if s.reader != nil {
		_ = s.reader.Close() // it only reads
	}
	s.reader, s.batch = nil, nil
	s.mu.Lock()
	defer s.mu.Unlock()
	s.read, s.sent, s.unacked = s.cursor.Taken, s.cursor.Taken.Sequence, nil
}

// noteIdle notes that nothing waits.
func (s *Sink) noteIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.oldest = (time.Time{}); s.Log.Status().Durable <= s.sent && len(s.unacked) == 0 {
		s.failing = time.Time{}
	}
}

// noteDelivered notes that the collector has all records up to one, or will have them if nothing happens.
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
		s.unacked[n-1].Mark = taken // about 30 marks are enough
	} else {
		s.unacked = append(s.unacked, pendingAck{taken, time.Now().Add(wait + wait/30)})
	}
}

// noteWorking notes that the collector takes records. The lock is held.
func (s *Sink) noteWorking() {
	if s.attempts >= quietAttempts {
		s.Logger.Info("the collector takes audit records again", "after", time.Since(s.failing).Round(time.Second))
	}
	s.attempts, s.disconnects, s.failing = 0, 0, time.Time{}
}

// noteFailure notes why a connection ended, after so long, and returns the time until the next try.
func (s *Sink) noteFailure(err error, lived time.Duration) time.Duration {
	s.mu.Lock()
	if lived > maxBackoff && s.oldest.IsZero() { // it was there while nothing waited
		s.noteWorking()
	}
	narrowed := s.narrowed
	if s.narrowed = false; !narrowed { // a smaller batch is not another try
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
		s.Logger.Warn("audit records do not reach their collector; they wait in the log, and it is tried again and again", "error", err)
	}
	if tries >= quietAttempts {
		s.rewind() // the log may lose what waits, and takes its space back only when nobody has it open
	}
	return min(minBackoff<<min(tries-1, 16), maxBackoff)
}

// checkpointLoop acknowledges pending records and saves the cursor until ctx is canceled.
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

// ackPending counts as taken what was sent long enough ago on a connection that still lives.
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
		s.Logger.Error("what the collector has could not be written down; after a restart it gets some records again", "error", err)
	}
	s.saveFailed = err != nil
}

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// Group are the sinks of one log.
type Group []*Sink

// Run runs them until ctx ends.
func (g Group) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, s := range g {
		running.Go(func() { s.Run(ctx) })
	}
	running.Wait()
}

// Status returns how each of them stands.
func (g Group) Status() []Status {
	list := make([]Status, 0, len(g))
	for _, s := range g {
		list = append(list, s.Status())
	}
	return list
}

// Needed is what the keeper of the log asks: records that a collector lacks stay, unless the log would soon have no room for others.
func (g Group) Needed(span audit.Span, nearlyFull bool) bool {
	return !nearlyFull && slices.ContainsFunc(g, func(s *Sink) bool { return s.Needs(span.Last) })
}
