package audit

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"cryptoserve/engine/clock"
	"cryptoserve/engine/fault"
)

const (
	// retentionInterval is the time between two looks at the folder, lowSpaceInterval that while its disk is nearly full.
	retentionInterval = time.Minute
	lowSpaceInterval  = 2 * time.Second
	// throttleFactor leaves the processor to the service: keeping takes a hundredth of one.
	throttleFactor = 99
	// protectedSegments is how many of the newest segments stay as they are. The log needs two to be opened again, also by a program
	// that does not know packed ones.
	protectedSegments = 2
	// nearlyFullSegments and lowSpaceFraction are the free space, in segments and as a part of the disk, below which packing does not rest, and
	// does not wait until a segment is old enough.
	nearlyFullSegments = 4
	lowSpaceFraction   = 10
)

// RetentionConfig says how long a log is kept, and how.
type RetentionConfig struct {
	Log *Log
	// Key signs what the node says about removed segments. It is an ECDSA key on P-256.
	Key crypto.Signer
	// CompressAfter is how long a segment stays as it was written, after its last record; then it is packed. A full disk has it packed
	// before. Zero is for ever.
	CompressAfter time.Duration
	// Retention is how long a segment is kept at all. Zero is for ever.
	Retention time.Duration
	// Needed reports whether somebody still needs a segment whose time to be kept has passed. It and all behind it then stay. nearlyFull says that
	// the disk has no room for much more. Nil means that nobody does.
	Needed func(s Span, nearlyFull bool) bool
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Clock decides whether a segment is old enough to remove. Nil trusts Now.
	Clock func() clock.Reading

	// Tests replace these: beforeStep simulates a crash before a step, space reports the size of the disk, and
	// throttleFactor overrides the constant.
	beforeStep     func(step string) error
	space          func(dir string) (free, total int64, err error)
	throttleFactor time.Duration
}

// Span is what a closed segment has.
type Span struct {
	First, Last uint64    // sequence numbers
	From, To    time.Time // of its first record, and of the first one behind it; after a step of the clock those of all its records
}

func (c *RetentionConfig) validate() error {
	var errs []error
	if c.Log == nil || c.Key == nil {
		errs = append(errs, errors.New("a log and a key are required"))
	}
	if c.CompressAfter < 0 || c.Retention < 0 {
		errs = append(errs, errors.New("a time to keep must not be negative"))
	}
	if c.Needed == nil {
		c.Needed = func(Span, bool) bool { return false }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if now := c.Now; c.Clock == nil {
		c.Clock = func() clock.Reading { return clock.Exact(now()) }
	}
	if c.beforeStep == nil {
		c.beforeStep = func(string) error { return nil }
	}
	if c.space == nil {
		c.space = Space
	}
	if c.throttleFactor == 0 {
		c.throttleFactor = throttleFactor
	}
	return errors.Join(errs...)
}

// RetentionWorker packs and removes the closed segments of a log. It works on one segment at a time, and each step can be cut off anywhere:
// the next run goes on.
type RetentionWorker struct {
	RetentionConfig
	dir string
	log *slog.Logger

	statement        *Statement // the newest; nil before the first
	signed           []byte
	startTimes       map[uint64]time.Time // when the first record of a segment was written
	recheckAt        time.Time            // when the oldest segment is read again, which had to stay
	removalErr       error                // why it had to
	held             bool                 // somebody needs the oldest segment, whose time has passed
	chainErr         error                // why the log is not the one that was closed
	compressFailures map[uint64]time.Time // segments that could not be packed, and when
	lastLogged       string
	warningLevel     int // how often the log was told of a disk that gets full, since it had room
	indexer          indexer
}

// NewRetentionWorker returns the keeper of an open log.
func NewRetentionWorker(c RetentionConfig) (*RetentionWorker, error) {
	if err := c.validate(); err != nil {
		return nil, fault.Wrap(fault.Internal, "audit.NewKeeper", "the audit log cannot be kept", err)
	}
	c.Log.indexes.trust(c.Key.Public())
	k := &RetentionWorker{
		RetentionConfig: c, dir: c.Log.cfg.Dir, log: c.Log.cfg.Log, startTimes: map[uint64]time.Time{}, compressFailures: map[uint64]time.Time{},
	}
	k.indexer = indexer{worker: k, retryAt: map[uint64]time.Time{}}
	return k, nil
}

// Run keeps the log until ctx ends.
func (k *RetentionWorker) Run(ctx context.Context) {
	var indexing sync.WaitGroup
	defer indexing.Wait()
	indexing.Go(func() { k.indexer.run(ctx) })
	runtime.LockOSThread() // its processor time is measured
	defer runtime.UnlockOSThread()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var last time.Time
	for {
		if since := time.Since(last); last.IsZero() || since >= retentionInterval || since >= lowSpaceInterval && k.diskNearlyFull() {
			k.logOnce(k.runOnce(ctx))
			last = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// logOnce logs what is wrong, once.
func (k *RetentionWorker) logOnce(err error) {
	text := ""
	if err != nil && !errors.Is(err, context.Canceled) {
		text = err.Error()
	}
	if text != "" && text != k.lastLogged {
		k.log.Error("the audit log cannot be kept as configured; it is tried again", "dir", k.dir, "error", err)
	}
	k.lastLogged = text
}

// runOnce performs the retention work that is due. Without the node's key, as when the token is away, it packs and
// removes nothing.
func (k *RetentionWorker) runOnce(ctx context.Context) error {
	for {
		refs, err := listSegments(k.dir)
		if err != nil {
			return err
		}
		err = errors.Join(k.forecast(refs), k.updateStatement(refs))
		err = errors.Join(err, k.chainErr) // a log that is not the node's own is evidence: nothing of it is removed
		closed := max(0, len(refs)-protectedSegments)
		if closed > 0 {
			k.preallocateScratch(ctx)
		}
		if k.signed != nil && k.chainErr == nil {
			removed, problem := k.removeOldest(ctx, refs, closed)
			if removed {
				continue
			}
			err = errors.Join(err, problem)
		}
		compressed, problem := k.compressOldest(ctx, refs, closed)
		if !compressed || ctx.Err() != nil {
			return errors.Join(err, problem)
		}
	}
}

// updateStatement keeps the statement up to date: it says how far the log has come.
func (k *RetentionWorker) updateStatement(refs []segmentRef) error {
	if k.statement == nil {
		if err := k.loadStatement(refs); err != nil {
			return err
		}
	}
	var next Statement
	if k.statement != nil {
		next = *k.statement
	}
	changed := k.signed == nil
	if n := len(refs); n > 0 && !refs[n-1].compressed {
		header, err := readHeader(refs[n-1])
		if err != nil {
			return err
		}
		if header == nil {
			return nil // it begins just now
		}
		switch mark := (Mark{header.seq - 1, header.prev}); {
		case mark == next.Closed, mark.Hash == Hash{}: // nothing new, or the log begins here
		case mark.Sequence <= next.Closed.Sequence:
			k.chainErr = k.forkedLogError(next.Closed)
		default:
			if k.chainErr = k.checkContinuity(refs, next.Closed); k.chainErr == nil {
				next.Closed, changed = mark, true
			}
		}
	}
	for _, path := range k.Log.statementPaths() {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			changed = true
		}
	}
	if !changed {
		return nil
	}
	return k.signAndStore(next, func() error { return nil })
}

// loadStatement reads what the node said before. Only its own key counts: a statement decides which segments are removed.
func (k *RetentionWorker) loadStatement(refs []segmentRef) error {
	own, err := x509.MarshalPKIXPublicKey(k.Key.Public())
	if err != nil {
		return fmt.Errorf("the node's key: %w", err)
	}
	for _, path := range k.Log.statementPaths() {
		s, err := readStatement(path, own)
		if errors.As(err, new(foreignKeyError)) {
			aside := path + ".foreign"
			k.log.Error("a statement about the audit log is not this node's: somebody put it there; it is kept as evidence and not followed",
				"file", aside, "error", err)
			if err := os.Rename(path, aside); err != nil {
				return err
			}
		} else if err != nil {
			k.log.Error("what the node had said about its audit log is damaged", "error", err)
		}
		if s != nil && s.Node == k.Log.cfg.Node && (k.statement == nil || s.Revision > k.statement.Revision) {
			k.statement = s
		}
	}
	if k.statement == nil && len(refs) > 0 && refs[0].first > 1 {
		k.log.Error("the audit log does not begin with its first record, and what the node had said about that is gone: somebody removed it",
			"dir", k.dir, "first", refs[0].first)
	}
	return nil
}

// checkContinuity reports whether the log goes on from where a segment was closed before.
func (k *RetentionWorker) checkContinuity(refs []segmentRef, closed Mark) error {
	if closed.Sequence == 0 || k.statement.firstPos().next > closed.Sequence {
		return nil
	}
	for _, ref := range refs {
		if ref.first <= closed.Sequence {
			continue
		}
		header, err := readHeader(ref)
		switch {
		case err != nil:
			return err
		case header.prev == Hash{}:
			return nil // it began anew behind a gap, which its chain shows
		case header.seq == closed.Sequence+1 && header.prev == closed.Hash:
			return nil
		}
		break
	}
	return k.forkedLogError(closed)
}

func (k *RetentionWorker) forkedLogError(closed Mark) error {
	return fmt.Errorf("the audit log is not the one that had been closed at record %d, so nothing of it is removed: run 'cryptoserved audit verify %s', "+
		"then stop the node, move the files of the folder away as evidence, and start it", closed.Sequence, k.dir)
}

// signAndStore signs a statement and writes it, into the folder of the log and to its copy. What record does is done in between.
func (k *RetentionWorker) signAndStore(next Statement, record func() error) error {
	next.Version, next.Format, next.Node = 1, statementFormat, k.Log.cfg.Node
	next.Revision++
	next.Time = k.Now().UTC().Truncate(time.Millisecond)
	signed, err := next.sign(k.Key)
	if err != nil {
		return err
	}
	if err := record(); err != nil {
		return err
	}
	for _, path := range k.Log.statementPaths() {
		if err := k.beforeStep("write " + filepath.Base(path)); err != nil {
			return err
		}
		if err := writeStatement(path, next.Revision, signed); err != nil {
			return err
		}
	}
	k.statement, k.signed = &next, signed
	return nil
}

// throttle pauses in proportion to the CPU time just used.
func (k *RetentionWorker) throttle(ctx context.Context, worked time.Duration) error {
	if err := ctx.Err(); err != nil || k.diskNearlyFull() {
		return err
	}
	timer := time.NewTimer(min(k.throttleFactor*worked, time.Minute))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}

// diskNearlyFull reports whether freeing space takes priority over serving requests.
func (k *RetentionWorker) diskNearlyFull() bool {
	free, _, err := k.space(k.dir)
	return err == nil && free < nearlyFullSegments*k.Log.cfg.SegmentBytes || k.Log.Status().SpareMissing
}

// diskLow reports whether free space is low enough to compress segments early.
func (k *RetentionWorker) diskLow() bool {
	free, total, err := k.space(k.dir)
	return err == nil && free < total/lowSpaceFraction || k.diskNearlyFull()
}

// throttledReader reads a segment for the retention worker and pauses after each read.
type throttledReader struct {
	segmentReader
	worker *RetentionWorker
	ctx    context.Context //nolint:containedctx // io.ReaderAt has no place for it
	worked time.Duration   // of the thread, at the beginning of the last rest
}

func (k *RetentionWorker) throttled(ctx context.Context, l segmentReader) *throttledReader {
	return &throttledReader{l, k, ctx, threadTime()}
}

func (c *throttledReader) ReadAt(b []byte, off int64) (int, error) {
	n, err := c.segmentReader.ReadAt(b, off)
	if err != nil {
		return n, err
	}
	since := c.worked
	c.worked = threadTime() // what resting itself takes counts for the next rest
	return n, c.worker.throttle(c.ctx, c.worked-since)
}
