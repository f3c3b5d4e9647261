package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"cryptoserve/engine/audit"
)

var errNotUploaded = errors.New("the archive does not reach these records; wait for the next upload")

// Confirm reads a segment's records back from the archive and compares them with the log. It uploads missing records
// again, but never replaces a damaged file.
func (w *Writer) Confirm(ctx context.Context, s audit.Span) (err error) {
	end := w.end.Load()
	if !end.covers(s) {
		return errNotUploaded
	}
	c := &confirmation{Writer: w, id: end.logID, span: s, lastPart: end.part}
	if err := c.list(ctx); err != nil {
		return err
	}
	r := w.Log.ReadFrom(s.First)
	defer func() { err = errors.Join(err, r.Close()) }()
	for {
		run, err := r.Next(ctx, audit.LinesBytes)
		if err != nil || run.First > s.Last {
			return err
		}
		sequence := run.First
		for line := range bytes.Lines(run.Text) {
			if err := c.expect(ctx, sequence, line); err != nil || sequence == s.Last {
				return err
			}
			sequence++
		}
	}
}

// confirmation is the state of one call of Confirm.
type confirmation struct {
	*Writer
	id       logID
	span     audit.Span
	lastPart uint64 // the first record of the archive's last part

	parts []uint64 // the parts that may overlap the span, and the next one, in order
	name  string   // the current part
	rest  []byte   // its lines that were not compared yet
}

// list finds the parts around the span, without listing the directories of the whole log.
func (c *confirmation) list(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	c.parts = nil
	// A part has fewer records than a directory, so it reaches into the next directory at most.
	from := max(c.span.First/dirRecords, 1) - 1
	for dir := from; dir <= c.lastPart/dirRecords; dir++ {
		parts, _, err := c.id.listParts(ctx, c.Store, partDir(dir*dirRecords))
		c.parts = append(c.parts, parts...)
		if err != nil || len(parts) > 0 && parts[len(parts)-1] > c.span.Last {
			return err
		}
	}
	return nil
}

// expect returns nil once the archive has the given record.
func (c *confirmation) expect(ctx context.Context, sequence uint64, line []byte) (err error) {
	if !bytes.HasPrefix(c.rest, line) {
		if err = c.seek(ctx, sequence); err == nil && len(c.rest) == 0 {
			err = c.rewrite(ctx, sequence)
		}
		if err != nil {
			return withDamageAdvice(err)
		}
	}
	var found bool
	if c.rest, found = bytes.CutPrefix(c.rest, line); !found {
		return fmt.Errorf("%s: %w", c.name, forkError(sequence))
	}
	return nil
}

// seek reads the part that has a record, and sets c.rest to start there. c.rest is empty if there is no such part.
func (c *confirmation) seek(ctx context.Context, sequence uint64) error {
	c.rest = nil
	next, _ := slices.BinarySearch(c.parts, sequence+1)
	if next == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	first := c.parts[next-1]
	c.name = c.id.partName(first)
	p, err := readPart(ctx, c.Store, c.name)
	if err != nil {
		return err
	}
	last, err := new(audit.Chain).Next(p.lastLine())
	if err == nil {
		_, _, err = c.id.checkInclusion(p.Proof, &last)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", c.name, errDamaged, err)
	}
	for c.rest = p.lines; first < sequence && len(c.rest) > 0; first++ {
		_, c.rest, _ = bytes.Cut(c.rest, []byte("\n"))
	}
	return nil
}

// rewrite uploads a part that starts with a missing record and ends before the next part. It then seeks to that record.
func (c *confirmation) rewrite(ctx context.Context, sequence uint64) error {
	c.writing.Lock()
	defer c.writing.Unlock()

	if err := c.list(ctx); err != nil { // Sync may have filled the gap
		return err
	}
	if err := c.seek(ctx, sequence); err != nil || len(c.rest) > 0 {
		return err
	}
	next, _ := slices.BinarySearch(c.parts, sequence)
	if next == len(c.parts) || c.source.latest.First != c.id.start || sequence >= c.source.latest.Next() {
		return errNotUploaded
	}
	at := &position{logID: c.id, part: sequence}
	data, err := c.build(ctx, c.source, at, c.parts[next]-1)
	if err == nil {
		err = c.upload(ctx, at, data)
	}
	if err != nil {
		return fmt.Errorf("record %d is missing from the archive and could not be uploaded again: %w", sequence, err)
	}
	if c.Rewrote != nil {
		c.Rewrote(at.part, at.last)
	}
	c.parts = slices.Insert(c.parts, next, at.part)
	return c.seek(ctx, sequence)
}
