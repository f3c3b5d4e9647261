package bench

import (
	"bytes"
	"context"
	"crypto/cipher"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// leanPath is the path of the bare server's optimized encrypt handler, which scans the JSON instead of decoding it and
// reuses its buffers.
const leanPath = "/lean/encrypt"

// largeSizes lists the plaintext sizes, in bytes, of the large-message benchmarks.
var largeSizes = [...]int{1 << 10, 64 << 10, 1 << 20}

// large compares the daemon with the bare server's optimized handler on large plaintexts. It also measures the daemon's
// peak memory under many concurrent large requests.
func (s *bench) large(b *testing.B) {
	for _, size := range largeSizes {
		lean := &row{name: "lean", load: encryptLoadAt(b, s.bare, leanPath, size)}
		ours := &row{name: "relaxed", load: encryptLoad(b, s.daemons["relaxed"], size)}
		s.take(b, s.rounds, s.slice, lean, ours)
		for _, r := range []*row{lean, ours} {
			show(b, fmt.Sprintf("%dB/%s", size, r.name), compared(r, lean, "lean"))
		}
	}
	for _, mode := range []string{"relaxed", "strict"} {
		s.restart(b, mode)
		s.peakMemory(b, s.daemons[mode], 1<<20)
	}
}

// peakMemory runs manyCallers clients that repeatedly encrypt size bytes, and then reports the server's peak memory
// since it started. A client reconnects if the server rejects its request under load.
func (s *bench) peakMemory(b *testing.B, of *server, size int) {
	ctx, cancel := context.WithTimeout(b.Context(), time.Duration(s.rounds)*s.slice)
	defer cancel()
	l := encryptLoad(b, of, size)
	var served, refused atomic.Int64
	var callers sync.WaitGroup
	errs := make([]error, manyCallers)
	for i := range errs {
		callers.Go(func() { errs[i] = l.retryUntilDone(ctx, &served, &refused) })
	}
	callers.Wait()
	peak, err := of.memory("VmHWM")
	if err := errors.Join(append(errs, err)...); err != nil {
		b.Fatal(err)
	}
	if served.Load() == 0 {
		b.Fatalf("%s rejected all %d requests", of.name, refused.Load())
	}
	show(b, fmt.Sprintf("memory/%s/%d-at-once", of.name, manyCallers), metrics{
		"peak-MB": float64(peak) / 1e6, "served": float64(served.Load()), "refused": float64(refused.Load()),
	})
}

// retryUntilDone repeats a request until ctx is canceled, and counts the served and rejected requests. It reconnects
// after each rejection.
func (l *load) retryUntilDone(ctx context.Context, served, refused *atomic.Int64) error {
	for ctx.Err() == nil {
		c, err := dial(ctx, l.server)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the time is over
		}
		if err != nil {
			return err
		}
		for err == nil && ctx.Err() == nil {
			if _, err = c.do(l.request); err == nil {
				served.Add(1)
			}
		}
		_ = c.Close() // no request is in flight
		if err != nil {
			refused.Add(1)
		}
	}
	return nil
}

// leanBuffers holds the reusable buffers for one request.
type leanBuffers struct{ body, plaintext, sealed, answer []byte }

// sealLean returns a handler that is equivalent to sealJSON but avoids unnecessary copies.
func sealLean(aead cipher.AEAD) http.Handler {
	buffers := sync.Pool{New: func() any { return new(leanBuffers) }}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := buffers.Get().(*leanBuffers)
		defer buffers.Put(b)
		length := int(min(max(r.ContentLength, 0), 16<<20))
		b.body = slices.Grow(b.body[:0], length)[:length]
		_, err := io.ReadFull(r.Body, b.body)
		_, rest, _ := bytes.Cut(b.body, []byte(`"plaintext":"`))
		text, _, found := bytes.Cut(rest, []byte(`"`))
		if err == nil {
			b.plaintext, err = base64.StdEncoding.AppendDecode(b.plaintext[:0], text)
		}
		if err != nil || !found {
			http.Error(w, "bad request", http.StatusBadRequest)
			return
		}
		b.sealed = aead.Seal(b.sealed[:0], nil, b.plaintext, nil) // the AEAD generates the nonce
		b.answer = base64.StdEncoding.AppendEncode(append(b.answer[:0], `{"ciphertext":"`...), b.sealed)
		b.answer = append(b.answer, `","algorithm":"AES-256-GCM","key_id":"key_bench_0000000000000001","format":4,"warnings":[]}`...)
		w.Header().Set("Content-Type", jsonType)
		w.Header().Set("Content-Length", strconv.Itoa(len(b.answer)))
		_, _ = w.Write(b.answer) // the client detects a truncated response
	})
}
