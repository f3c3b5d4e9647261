package sdk

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/api/wire"
)

// coalescingTest drives an App whose node holds every request until the test answers it.
type coalescingTest struct {
	*echoNode
	t   *testing.T
	app *App
}

// pendingCall is a call that runs in the background.
type pendingCall struct {
	cancel context.CancelFunc
	result chan Result
}

// withCoalescing runs a test in a synctest bubble. It fails if a call waited for a timer or a lane was left behind.
func withCoalescing(t *testing.T, test func(*coalescingTest)) {
	synctest.Test(t, func(t *testing.T) {
		c := &coalescingTest{echoNode: &echoNode{hold: true}, t: t}
		c.app = c.open(t, true)
		begin := time.Now()
		test(c)
		c.answerAll()
		if waited := time.Since(begin); waited != 0 || len(c.app.coalescer.lanes) != 0 {
			t.Errorf("the calls waited %v and left %d lanes", waited, len(c.app.coalescer.lanes))
		}
	})
}

// start returns when the call is blocked or done.
func (c *coalescingTest) start(call func(context.Context) ([]byte, error)) pendingCall {
	ctx, cancel := context.WithCancel(c.t.Context())
	p := pendingCall{cancel: cancel, result: make(chan Result, 1)}
	go func() {
		data, err := call(ctx)
		p.result <- Result{Data: data, Err: err}
	}()
	synctest.Wait()
	return p
}

func (c *coalescingTest) encrypt(plaintext []byte, with ...Option) pendingCall {
	return c.start(func(ctx context.Context) ([]byte, error) { return c.app.Encrypt(ctx, "/c", plaintext, with...) })
}

// occupy fills the slots of the lane that encrypt uses by default.
func (c *coalescingTest) occupy() (calls []pendingCall) {
	for range laneRequests {
		calls = append(calls, c.encrypt([]byte("first")))
	}
	return calls
}

// wantRequests checks the number of items in the requests that follow those of occupy.
func (c *coalescingTest) wantRequests(sizes ...int) {
	c.t.Helper()
	c.wantSizes(c.t, append(make([]int, laneRequests), sizes...)...)
}

func (c *coalescingTest) answer(request int) {
	close(c.seen()[request].answer)
	synctest.Wait()
}

// answerAll answers the requests one at a time, oldest first, until none is left.
func (c *coalescingTest) answerAll() {
	for i := 0; i < len(c.seen()); i++ {
		select {
		case <-c.seen()[i].ended:
		default:
			c.answer(i)
		}
	}
}

func (c *coalescingTest) want(p pendingCall, data string, err error) {
	c.t.Helper()
	if r := <-p.result; string(r.Data) != data || !errors.Is(r.Err, err) {
		c.t.Errorf("got %.20q, %v; want %.20q, %v", r.Data, r.Err, data, err)
	}
}

func TestCoalescingSendsLoneCallsImmediately(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		for i := range laneRequests + 1 {
			call := c.encrypt([]byte("a"))
			c.answer(i)
			c.want(call, "a/c", nil)
		}
		c.wantRequests(0)
	})
}

func TestCoalescingIsolatesBadAndLargeCalls(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		c.occupy()
		a, bad, b := c.encrypt([]byte("a"), Bind([]byte("/1"))), c.encrypt([]byte("bad")), c.encrypt([]byte("b"))
		data := make([]byte, maxCoalescedBytes)
		large := c.encrypt(data)
		c.answerAll()
		c.wantRequests(0, 3)
		c.want(a, "a/1/c", nil)
		c.want(bad, "", ErrDecryptFailed)
		c.want(b, "b/c", nil)
		c.want(large, string(data)+"/c", nil)
	})
}

func TestCoalescingGroupsOnlyCompatibleCalls(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		data := []byte("a")
		kinds := map[string]func(context.Context) ([]byte, error){
			"a/c":     func(ctx context.Context) ([]byte, error) { return c.app.Encrypt(ctx, "/c", data) },
			"a/other": func(ctx context.Context) ([]byte, error) { return c.app.Encrypt(ctx, "/other", data) },
			"a/c/usage": func(ctx context.Context) ([]byte, error) {
				return c.app.Encrypt(ctx, "/c", data, Usage("/usage"))
			},
			"a/c/alg": func(ctx context.Context) ([]byte, error) {
				return c.app.Encrypt(ctx, "/c", data, Algorithm("/alg"))
			},
			"b/c": func(ctx context.Context) ([]byte, error) { return c.app.Decrypt(ctx, "/c", []byte("b")) },
		}
		calls := map[string][]pendingCall{}
		for want, kind := range kinds {
			for range laneRequests + 2 {
				calls[want] = append(calls[want], c.start(kind))
			}
		}
		c.answerAll()
		c.wantSizes(c.t, append(make([]int, laneRequests*len(kinds)), slices.Repeat([]int{2}, len(kinds))...)...)
		for want, pending := range calls {
			for _, call := range pending {
				c.want(call, want, nil)
			}
		}
	})
}

func TestCoalescingSplitsFullBatches(t *testing.T) {
	for size, limit := range map[int]int{1: maxBatchItems, 24_000: batchBytes / (32_000 + itemSyntaxBytes)} {
		withCoalescing(t, func(c *coalescingTest) {
			c.occupy()
			for range limit + 1 {
				c.encrypt(make([]byte, size))
			}
			c.answerAll()
			c.wantRequests(limit, 1)
		})
	}
}

func TestCoalescingQueuesBehindLargeBatch(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		c.occupy()
		for range largeBatchCalls {
			c.encrypt([]byte("a"))
		}
		c.answer(0)
		c.encrypt([]byte("b"))
		c.answer(1)
		for range maxBatchItems - 1 {
			c.encrypt([]byte("b"))
		}
		c.wantRequests(largeBatchCalls)
		last := c.encrypt([]byte("c")) // does not fit, so the full batch takes the free slot
		c.wantRequests(largeBatchCalls, maxBatchItems)
		c.answerAll()
		c.want(last, "c/c", nil)
	})
}

func TestCoalescingCancellation(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		first := c.occupy()
		buffer := []byte("queued")
		queued, sent, kept := c.encrypt(buffer), c.encrypt([]byte("sent")), c.encrypt([]byte("kept"))
		queued.cancel()
		c.want(queued, "", context.Canceled)
		if string(buffer) != "queued" {
			c.t.Errorf("the caller's buffer was changed to %q", buffer)
		}
		first[0].cancel() // frees a slot
		c.want(first[0], "", context.Canceled)
		synctest.Wait()
		c.wantRequests(2)
		sent.cancel()
		c.want(sent, "", context.Canceled)
		c.answer(laneRequests)
		c.want(kept, "kept/c", nil)
	})
}

// A batch is encoded after its callers may have been canceled, so it must not refer to their buffers.
func TestCoalescingCopiesQueuedBuffers(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		c.occupy()
		data, associated := []byte("a"), []byte("b")
		call := c.encrypt(data, Bind(associated))
		c.app.coalescer.mu.Lock()
		data[0], associated[0] = 'x', 'x'
		c.app.coalescer.mu.Unlock()
		c.answerAll()
		c.want(call, "ab/c", nil)
	})
}

func TestCoalescingDropsAbandonedBatches(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		c.occupy()
		queued := c.encrypt([]byte("a"))
		queued.cancel()
		c.want(queued, "", context.Canceled)
		c.answer(0)
		c.wantRequests()

		c.encrypt([]byte("takes the free slot"))
		sent := c.encrypt([]byte("b"))
		c.answer(1)
		c.wantRequests(0, 1)
		sent.cancel()
		<-c.seen()[laneRequests+1].ended
	})
}

func writeRetryable(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Retry-After", "1")
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	writeJSON(w, wire.Problem{Code: code, Retryable: true})
}

func TestCoalescingResendsRejectedBatch(t *testing.T) {
	for code, status := range map[string]int{
		"forbidden": 403, "too-large": 413, "rate-limited": 429, "hsm-unavailable": 503,
	} {
		t.Run(code, func(t *testing.T) {
			withCoalescing(t, func(c *coalescingTest) {
				c.reject = func(w http.ResponseWriter, r *echoRequest) bool {
					switch {
					case r.Items == nil:
						return false
					case status >= http.StatusTooManyRequests:
						writeRetryable(w, status, code)
					default:
						writeProblem(w, status, code)
					}
					return true
				}
				c.occupy()
				good, bad := c.encrypt([]byte("a")), c.encrypt([]byte("bad"))
				c.answer(0)
				c.answer(laneRequests)
				c.wantRequests(2, 0, 0)
				// The lane now sends calls alone, even if its slots are occupied.
				c.encrypt([]byte("b"))
				c.encrypt([]byte("c"))
				c.wantRequests(2, 0, 0, 0, 0)
				c.answerAll()
				c.want(good, "a/c", nil)
				c.want(bad, "", ErrDecryptFailed)
			})
		})
	}
}

func TestCoalescingDoesNotQueueBehindBackoff(t *testing.T) {
	withCoalescing(t, func(c *coalescingTest) {
		c.reject = func(w http.ResponseWriter, r *echoRequest) bool {
			if r.data() == "first" {
				writeRetryable(w, http.StatusTooManyRequests, "rate-limited")
			}
			return r.data() == "first"
		}
		first, queued := c.occupy(), c.encrypt([]byte("a"))
		c.answerAll()
		c.want(queued, "a/c", nil)
		for _, call := range first {
			call.cancel()
			c.want(call, "", context.Canceled)
		}
	})
}

// TestCoalescingUnderLoad gives the race detector callers that are canceled at any moment and then reuse their buffers.
func TestCoalescingUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := new(echoNode).open(t, true)
		for caller := range 64 {
			go func() {
				var buffer []byte
				for i := range 20 {
					buffer = fmt.Append(buffer[:0], caller, i)
					ctx, cancel := context.WithCancel(t.Context())
					if i%3 == 0 {
						go cancel()
					}
					got, err := app.Encrypt(ctx, "/c", buffer)
					cancel()
					if err == nil && string(got) != string(buffer)+"/c" || err != nil && i%3 != 0 {
						t.Errorf("%q: got %q, %v, want the input followed by /c, or an error only if canceled",
							buffer, got, err)
					}
				}
			}()
		}
		synctest.Wait()
		if len(app.coalescer.lanes) != 0 {
			t.Error("a lane was left behind")
		}
	})
}
