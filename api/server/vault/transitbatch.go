package vault

import (
	"errors"

	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/service/encryption"
)

// itemOverhead is the buffer space reserved for each item of a batch response, in addition to the size of the request.
const itemOverhead = 96

// maxBatchGrowth limits by how much a batch response may exceed twice the size of its request. A post-quantum key returns
// kilobytes for an empty item, and a control character in a reference takes six bytes when it is echoed.
const maxBatchGrowth = 8 << 20

var errBatchResponse = fault.New(fault.TooLarge, "vault.batch", "the response to this batch is too large; split the batch")

// isBatch reports whether the request has batch_input, which takes precedence over the fields of a single request.
func (r *Request) isBatch() bool {
	if !r.Body.Has(batchField) {
		return false
	}
	if len(r.parser.items) == 0 {
		r.Body.Fail(batchField, "must be a list of at least one JSON object")
	}
	return true
}

// growBatch checks that the response may grow by n bytes. The quota for the request's body also covers a response of
// twice its size; a larger one is charged to the caller.
func (r *Request) growBatch(n int) error {
	const step = 64 << 10 // avoids a reservation for each item
	switch size, covered := len(r.Out)+n, 2*r.parser.size; {
	case size > covered+maxBatchGrowth:
		return errBatchResponse
	case size > covered+step:
		return r.Quotas.Reserve(size/step*step + step)
	default:
		return nil
	}
}

// runBatch responds with the batch_results for batch_input. It reads each item with "read", passes the valid ones to
// "run" in groups of at most size, and calls "write" for each successful result. The errors of the other items are
// reported in their results and added to r.Failures. An error of "run" fails the whole request. Typed clients
// require some members even in a failed result; "zero" holds their JSON text.
func runBatch[T any](
	r *Request, size int, zero string, read func(*Fields) T, run func([]T) (encryption.BatchResult, error),
	write func(*encryption.BatchItemResult),
) error {
	if err := r.Body.Err(); err != nil {
		return err
	}
	type entry struct {
		reference string
		err       error
	}
	total, called := len(r.parser.items), false
	entries, items := make([]entry, 0, min(size, total)), make([]T, 0, min(size, total))
	r.beginData(r.parser.size + total*itemOverhead)
	r.write(`"batch_results":[`)
	for start := 0; start < total; start += size {
		entries, items = entries[:0], items[:0]
		echoed := 0
		for i := start; i < min(start+size, total); i++ {
			f := r.parser.batchItem(i)
			reference, item := f.Text("reference"), read(f)
			echoed += escapedBytes(reference)
			if entries = append(entries, entry{reference, f.Err()}); f.Err() == nil {
				items = append(items, item)
			}
		}
		if err := r.growBatch(echoed); err != nil {
			return err
		}
		var res encryption.BatchResult
		if len(items) > 0 {
			if called {
				r.nextCall()
			}
			var err error
			if res, err = run(items); err != nil {
				return err
			}
			called = true
			r.Warn(res.Warnings...)
		}
		for i, e := range entries {
			if start+i > 0 {
				r.write(",")
			}
			r.write("{")
			if e.err == nil {
				if e.err = res.Items[0].Err; e.err == nil {
					write(&res.Items[0])
				}
				res.Items = res.Items[1:]
			}
			if e.err != nil {
				p := problem.Of(e.err)
				r.write(zero)
				r.writeText("error", message(&p))
				r.Failures = append(r.Failures, e.err)
			}
			r.writeText("reference", e.reference)
			r.write("}")
			if err := r.growBatch(0); err != nil {
				return err
			}
		}
	}
	if !called { // the engine has neither authorized nor audited the request
		return r.Failures[0]
	}
	r.write("]")
	r.endData(nil)
	return nil
}

// oneResult converts the outcome of a single operation to a batch result. An error that the item did not cause fails the
// whole batch.
func oneResult(item encryption.BatchItemResult, warnings []string, err error) (encryption.BatchResult, error) {
	kind := fault.Of(err)
	unknownVersion := errors.Is(err, keyuse.ErrNoKeyVersion)
	if err != nil && kind != fault.Malformed && kind != fault.KeyState && !unknownVersion {
		return encryption.BatchResult{}, err
	}
	item.Err = err
	return encryption.BatchResult{Items: []encryption.BatchItemResult{item}, Warnings: warnings}, nil
}
