package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

const (
	// listingReuse is how long a listing is used, as a multiple of the time that it took.
	listingReuse = 20
	// partsIdle is how long an unused Reader keeps parts in memory.
	partsIdle = time.Minute
)

// GapError means that the archive lacks records, or has no copy of them that the policy vouches for.
type GapError struct{ First, Last uint64 }

func (e GapError) Error() string {
	return fmt.Sprintf("records %d to %d are missing from the audit archive or fail verification; ask an operator to "+
		"run 'cryptoserved audit verify-archive TARGET'", e.First, e.Last)
}

// Reader reads the archived log of a node that has left the cluster. It returns only records that the trust policy
// vouches for. It is safe for concurrent use, and runs one call at a time.
type Reader struct {
	logID
	store  Store
	policy *checkpoint.Policy

	turn    chan struct{} // semaphore that guards the fields below
	parts   []uint64      // the first record of each part, up to the one that End describes
	end     End
	expires time.Time       // of parts and end
	recent  []*verifiedPart // the last two that were read
	idle    *time.Timer
	hashes  map[int64]tlog.Hash // by tlog.StoredHashIndex
}

// End describes the last checkpoint whose records are in the archive. It is zero if there is none.
type End struct {
	Last     uint64    // sequence number
	Time     time.Time // of that record
	Stopped  bool      // the node's shutdown record is last, apart from tallies
	Unproven bool      // later files exist, but no trusted checkpoint ends in them

	checkpoint []byte
}

// verifiedPart is a part whose lines match its inclusion proof.
type verifiedPart struct {
	*part
	first, last uint64
	began       time.Time // time of the first record
	ended       time.Time // time of the last record
	signed      uint64    // the last record that its checkpoint covers
}

// NewReader returns a Reader for the log with the given origin.
func NewReader(s Store, origin string, policy *checkpoint.Policy) (*Reader, error) {
	cluster, node, start, err := checkpoint.ParseOrigin(origin)
	if err != nil {
		return nil, err
	}
	r := &Reader{
		logID: logID{cluster, node, start}, store: s, policy: policy,
		turn: make(chan struct{}, 1), hashes: map[int64]tlog.Hash{},
	}
	r.idle = time.AfterFunc(partsIdle, func() {
		r.turn <- struct{}{}
		r.recent = nil
		<-r.turn
	})
	return r, nil
}

// call runs read in the Reader's turn, and stops waiting when ctx is canceled. Work whose result is cached uses the
// detached context, so that a retry succeeds even if a large archive needs more time than one request has.
func call[T any](ctx context.Context, r *Reader, read func(detached context.Context) (T, error)) (none T, _ error) {
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return none, ctx.Err()
	}
	var result T
	done := make(chan error, 1)
	go func() {
		detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
		defer cancel()
		err := r.refresh(detached)
		if err == nil {
			result, err = read(detached)
		}
		r.idle.Reset(partsIdle)
		<-r.turn
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// halfway returns a function that reports whether half of the time that ctx has now is used up.
func halfway(ctx context.Context) func() bool {
	deadline, limited := ctx.Deadline()
	half := time.Until(deadline) / 2
	return func() bool { return limited && time.Until(deadline) < half }
}

// refresh lists the parts and finds the end, unless that was done recently.
func (r *Reader) refresh(ctx context.Context) (err error) {
	began := time.Now()
	if began.Before(r.expires) {
		return nil
	}
	if r.parts, err = r.newVerifier().list(ctx); err != nil {
		return err
	}
	for r.end = (End{}); len(r.parts) > 0; r.parts = r.parts[:len(r.parts)-1] {
		v := r.newVerifier()
		p, err := r.verify(ctx, v, len(r.parts)-1)
		if err != nil {
			return err
		}
		if p != nil && v.pending == 0 && p.last == p.signed {
			if err := r.end.set(p); err != nil {
				return err
			}
			break
		}
		r.end.Unproven = true
	}
	r.expires = time.Now().Add(listingReuse * time.Since(began))
	return nil
}

func (e *End) set(p *verifiedPart) error {
	proof, err := checkpoint.ParseProof([]byte(p.Proof))
	if err != nil {
		return err
	}
	e.Last, e.Time, e.checkpoint = p.last, p.ended, proof.Checkpoint
	for line := range bytes.Lines(p.lines) {
		cause, _ := audit.ParseHeartbeat(line)
		e.Stopped = cause == audit.HeartbeatStop || e.Stopped && audit.IsTally(line)
	}
	return nil
}

func (r *Reader) newVerifier() *logVerifier {
	return &logVerifier{verifier: newVerifier(r.store, Check{}), logID: r.logID, policy: r.policy}
}

// verify passes the part at an index of r.parts to v. It returns nil if the part is missing or contradicts its proof.
func (r *Reader) verify(ctx context.Context, v *logVerifier, i int) (*verifiedPart, error) {
	first := r.parts[i]
	p, err := readPart(ctx, r.store, r.partName(first))
	if err != nil && !errors.Is(err, errDamaged) && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var verified *verifiedPart
	if err == nil {
		if last, _, err := v.checkPart(p, first); err == nil {
			verified = &verifiedPart{p, first, last.Sequence, p.began(), timeOf(&last), v.signed}
		}
	}
	return verified, nil
}

// load returns the part at an index of r.parts, or a GapError. If the part lacks cosignatures, a later one must vouch
// for it.
func (r *Reader) load(ctx context.Context, i int) (*verifiedPart, error) {
	if n := slices.IndexFunc(r.recent, func(p *verifiedPart) bool { return p.first == r.parts[i] }); n >= 0 {
		return r.recent[n], nil
	}
	v := r.newVerifier()
	p, err := r.verify(ctx, v, i)
	later := p
	for next := i + 1; later != nil && v.pending > 0 && next < len(r.parts); next++ {
		later, err = r.verify(ctx, v, next)
	}
	if err != nil {
		return nil, err
	}
	if later == nil || v.pending > 0 || len(v.Unproven) > 0 {
		return nil, GapError{r.parts[i], r.after(i) - 1}
	}
	r.recent = append(slices.Clone(r.recent[max(len(r.recent)-1, 0):]), p)
	return p, nil
}

// after returns the first record of the part that follows the one at an index of r.parts, which may be -1.
func (r *Reader) after(i int) uint64 {
	if i+1 < len(r.parts) {
		return r.parts[i+1]
	}
	return r.end.Last + 1
}

// indexOf returns the index of the last part that starts at or before a record, or -1.
func (r *Reader) indexOf(sequence uint64) int {
	next, _ := slices.BinarySearch(r.parts, sequence+1)
	return next - 1
}

// loadRecord returns the part that has a record, or a GapError.
func (r *Reader) loadRecord(ctx context.Context, sequence uint64) (*verifiedPart, error) {
	i := r.indexOf(sequence)
	if i < 0 {
		return nil, GapError{r.start, r.after(i) - 1}
	}
	p, err := r.load(ctx, i)
	if err == nil && p.last < sequence {
		return nil, GapError{p.last + 1, r.after(i) - 1}
	}
	return p, err
}
