package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/notary"
)

const (
	// stepTimeout limits the transfer of one part, and the search for the end of the archive.
	stepTimeout = 10 * time.Minute
	// throttleFactor is the ratio of pauses to work between parts. It limits a backlog to a quarter of one CPU.
	throttleFactor = 3
)

var errBacklog = errors.New("the remaining records do not fit in one file")

// Writer appends a node's log to an archive. Only Holds is safe for concurrent use.
type Writer struct {
	Log   *audit.Log
	Store Store

	end       atomic.Pointer[position] // nil until Sync has read the archive, and after a failure
	partBytes int                      // for tests; 0 means the default
}

// position is the end of an archived log.
type position struct {
	logID
	part, last uint64 // the first and last record of the last part; 0 if there is none
}

// Holds reports whether the records of a segment are known to be archived.
func (w *Writer) Holds(s audit.Span) bool {
	end := w.end.Load()
	return end != nil && end.start <= s.First && s.Last <= end.last
}

// Sync archives the records up to one of the notary's checkpoints.
func (w *Writer) Sync(ctx context.Context, n *notary.Notary, latest *notary.Signed, policy []byte) error {
	return w.sync(ctx, n, latest, policy, false)
}

// Flush is like Sync, but fails if the records need more than one part. Canceling it therefore cannot leave a checkpoint
// in the archive without its records.
func (w *Writer) Flush(ctx context.Context, n *notary.Notary, latest *notary.Signed, policy []byte) error {
	return w.sync(ctx, n, latest, policy, true)
}

func (w *Writer) sync(ctx context.Context, n *notary.Notary, latest *notary.Signed, policy []byte, single bool) (err error) {
	defer func() {
		if err != nil {
			w.end.Store(nil) // a failed upload may have been stored
		}
	}()
	id := logID{n.Cluster, n.Node, latest.First}
	end, err := w.resume(ctx, id)
	if err != nil {
		return err
	}
	w.end.Store(end)
	oldest, err := w.Log.Oldest()
	if err != nil {
		return err
	}
	var worked time.Duration
	for first := max(end.last+1, oldest, id.start); first < latest.Next(); {
		select {
		case <-time.After(throttleFactor * worked):
		case <-ctx.Done():
			return ctx.Err()
		}
		began := time.Now()
		next := &position{logID: id, part: first}
		data, err := w.build(ctx, n, latest, policy, next)
		if err != nil {
			return err
		}
		if single && next.last+1 < latest.Next() {
			return errBacklog
		}
		worked = time.Since(began)
		upload, cancel := context.WithTimeout(ctx, stepTimeout)
		err = w.Store.Create(upload, id.partName(next.part), data)
		cancel()
		if err != nil {
			return err
		}
		w.end.Store(next)
		first = next.last + 1
	}
	if oldest < id.start {
		return fmt.Errorf("the records before %d cannot be archived, because a gap separates them from the signed log; "+
			"move their segments out of the audit directory and keep them as evidence", id.start)
	}
	return nil
}

// resume returns the end of the archived log. It notices an archive that was emptied or replaced since the last call.
func (w *Writer) resume(ctx context.Context, id logID) (*position, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if end := w.end.Load(); end != nil && end.logID == id {
		if r, err := w.Store.Open(ctx, id.partName(end.part)); err == nil {
			return end, r.Close()
		}
	}
	w.end.Store(nil)
	entries, err := w.Store.List(ctx, id.dir())
	if err != nil {
		return nil, err
	}
	for _, entry := range slices.Backward(entries) {
		parts, _, err := id.listParts(ctx, w.Store, entry)
		if err != nil {
			return nil, err
		}
		if len(parts) > 0 {
			return w.compare(ctx, id, parts[len(parts)-1])
		}
	}
	return &position{logID: id}, nil
}

// compare returns the end of a part, provided that the node's log continues it.
func (w *Writer) compare(ctx context.Context, id logID, first uint64) (*position, error) {
	p, err := readPart(ctx, w.Store, id.partName(first))
	if errors.Is(err, errDamaged) {
		err = fmt.Errorf("%w; move it out of the archive, or set audit.archive to another target", err)
	}
	if err != nil {
		return nil, err
	}
	last := audit.LastLine(p.lines)
	own, err := w.Log.Lines(ctx, audit.LinesQuery{After: last - 1, Last: last})
	if err != nil {
		return nil, err
	}
	if last > w.Log.Status().Durable || !bytes.HasSuffix(p.lines, own) { // own is empty if retention removed the record
		return nil, fmt.Errorf("the audit log differs from its archive at record %d, so one of them was rolled back or "+
			"rewritten; keep both as evidence, and see 'When a log was changed' in security/audit.md", last)
	}
	return &position{id, first, last}, nil
}

// build encodes the next part, from record at.part or the first one after it, and stores its range in at.
func (w *Writer) build(
	ctx context.Context, n *notary.Notary, latest *notary.Signed, policy []byte, at *position,
) ([]byte, error) {
	signed := n.CheckpointFor(latest, at.index(at.part))
	head, err := checkpoint.Parse(signed)
	if err != nil {
		return nil, err
	}
	lines, err := w.read(ctx, at, at.end(head))
	if err != nil {
		return nil, err
	}
	proof, err := n.ProveIn(signed, at.index(at.last))
	if err != nil {
		return nil, err
	}
	return (&part{partVersion, string(proof.Marshal()), string(policy), lines}).encode()
}

// read returns consecutive records for build, up to the given one at most. It does not verify them, so that a modified
// record cannot keep later ones out of the archive.
func (w *Writer) read(ctx context.Context, at *position, limit uint64) (lines []byte, err error) {
	r := w.Log.ReadFrom(at.part)
	defer func() { err = errors.Join(err, r.Close()) }()
	for {
		run, err := r.Next(ctx, audit.LinesBytes)
		switch {
		case err != nil:
			return nil, err
		case lines != nil && run.First != at.last+1:
			return lines, nil
		case run.First > limit:
			return nil, fmt.Errorf("audit records %d to %d are missing; run 'cryptoserved audit verify'", at.part, limit)
		case lines == nil:
			at.part = run.First
		}
		for line := range bytes.Lines(run.Text) {
			lines, at.last = append(lines, line...), audit.LastLine(line)
			if at.last >= limit || len(lines) >= cmp.Or(w.partBytes, partBytes) {
				return lines, nil
			}
		}
	}
}
