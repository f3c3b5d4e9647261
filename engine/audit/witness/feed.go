package witness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
)

// AddPath is the path of the add-checkpoint endpoint, relative to a witness's URL.
const AddPath = "/add-checkpoint"

const (
	// maxResponseBytes bounds a witness's response, which is a few signature lines or a short reason.
	maxResponseBytes = 64 << 10
	// maxAttempts limits the add-checkpoint requests for one checkpoint. Two are usually enough: the first learns the
	// size of the witness's latest cosigned checkpoint, and the second sends a consistency proof from that size.
	maxAttempts = 4
)

// Post sends the body of an add-checkpoint request to a witness and returns the status and body of the response.
type Post func(ctx context.Context, body []byte) (status int, response []byte, err error)

// PostTo returns a Post for the witness with the given submission prefix URL.
func PostTo(client *http.Client, url string) Post {
	return func(ctx context.Context, body []byte) (int, []byte, error) {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(url, "/")+AddPath, bytes.NewReader(body))
		if err != nil {
			return 0, nil, err
		}
		r.Header.Set("Content-Type", "text/plain; charset=utf-8")
		response, err := client.Do(r)
		if err != nil {
			return 0, nil, err
		}
		defer func() { _ = response.Body.Close() }()
		text, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
		return response.StatusCode, text, err
	}
}

// Latest fetches the latest checkpoint that a witness has cosigned for a log.
type Latest func(ctx context.Context, origin string) ([]byte, error)

// LatestFrom returns a Latest for a witness served by Witness.Handler at the given URL. Other witness implementations
// may not offer this endpoint.
func LatestFrom(client *http.Client, url string) Latest {
	return func(ctx context.Context, origin string) ([]byte, error) {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(url, "/")+"/"+originHash(origin)+"/checkpoint", nil)
		if err != nil {
			return nil, err
		}
		response, err := client.Do(r)
		if err != nil {
			return nil, err
		}
		defer func() { _ = response.Body.Close() }()
		if response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("the witness returned status %d for its latest checkpoint", response.StatusCode)
		}
		return io.ReadAll(io.LimitReader(response.Body, checkpoint.MaxBytes+1))
	}
}

// Feeder obtains cosignatures from one witness for one log. It is safe for concurrent use; requests are serialized so
// that they reach the witness in order.
type Feeder struct {
	witness note.Verifier
	post    Post

	lock chan struct{}
	size int64 // last known size of the witness's latest cosigned checkpoint
}

// NewFeeder returns a Feeder for the witness with the given verifier key.
func NewFeeder(key string, post Post) (*Feeder, error) {
	v, err := checkpoint.NewWitnessVerifier(key)
	if err != nil {
		return nil, err
	}
	return &Feeder{witness: v, post: post, lock: make(chan struct{}, 1)}, nil
}

// AheadError means that a witness has cosigned more records than the log contains. Either records were lost, as after a
// disk rollback, or another party is signing with the log's key.
type AheadError struct {
	Origin, Witness string
	Known, Have     int64
}

func (e *AheadError) Error() string {
	return fmt.Sprintf("witness %q has cosigned %d records of log %q, which has only %d: the log was rolled back "+
		"or cloned", e.Witness, e.Known, e.Origin, e.Have)
}

// Feed submits a signed checkpoint to the witness and returns the verified cosignature line, to be appended to the
// checkpoint. tree must cover at least the checkpoint's records. Feed returns an AheadError if the witness is ahead of
// the log, and a RejectionError if the witness rejects the checkpoint for another reason.
func (f *Feeder) Feed(ctx context.Context, signed []byte, tree tlog.HashReader) ([]byte, error) {
	c, err := checkpoint.Parse(signed)
	if err != nil {
		return nil, err
	}
	select {
	case f.lock <- struct{}{}:
		defer func() { <-f.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r := request{signed: signed}
	if f.size <= c.N { // otherwise send old size 0, and the witness reports its size
		r.old = f.size
	}
	for range maxAttempts {
		r.proof = nil
		if r.old > 0 {
			if r.proof, err = tlog.ProveTree(c.N, r.old, tree); err != nil {
				return nil, fmt.Errorf("failed to build the consistency proof for %q from size %d to %d: %w",
					c.Origin, r.old, c.N, err)
			}
		}
		status, response, err := f.post(ctx, r.marshal())
		if err != nil {
			return nil, fmt.Errorf("witness %q: %w", f.witness.Name(), err)
		}
		switch status {
		case http.StatusOK:
			line, err := checkpoint.Cosignature(signed, response, f.witness)
			if err != nil {
				return nil, fmt.Errorf("witness %q: %w", f.witness.Name(), err)
			}
			f.size = c.N
			return line, nil
		case http.StatusConflict:
			known, err := strconv.ParseInt(strings.TrimSpace(string(response)), 10, 64)
			if err == nil && known == r.old && known == c.N && known > 0 {
				return nil, fmt.Errorf("witness %q: %w", f.witness.Name(), reject(http.StatusUnprocessableEntity, "the witness has cosigned a different tree of %d records", known))
			}
			if err != nil || known < 0 || known == r.old {
				return nil, fmt.Errorf("witness %q: rejected old size %d with the invalid response %.40q", f.witness.Name(), r.old, response)
			}
			f.size = known
			if known > c.N {
				return nil, &AheadError{Origin: c.Origin, Witness: f.witness.Name(), Known: known, Have: c.N}
			}
			r.old = known
		default:
			return nil, fmt.Errorf("witness %q: %w", f.witness.Name(), &RejectionError{Status: status, Reason: fmt.Sprintf("returned status %d: %.200q", status, bytes.TrimSpace(response))})
		}
	}
	return nil, errors.New("witness " + strconv.Quote(f.witness.Name()) + ": the reported size keeps changing; " +
		"another client is also submitting checkpoints for this log")
}
