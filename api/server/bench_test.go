package server

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// nullWriter is an http.ResponseWriter that discards the body.
type nullWriter struct {
	header http.Header
	status int
}

func (w *nullWriter) Header() http.Header         { return w.header }
func (w *nullWriter) WriteHeader(status int)      { w.status = status }
func (w *nullWriter) Write(p []byte) (int, error) { return len(p), nil }

func benchmark(b *testing.B, operation, field string) {
	for _, size := range []int{32, 1 << 10, 64 << 10, 1 << 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			b.SetBytes(int64(size))
			s := newTestServer(b)
			s.benchmark(b, operation, `{`+s.payload(field, size)+`,"context":"user-pii"}`)
		})
	}
}

// payload returns the JSON member "plaintext" or "ciphertext" for a plaintext of a size.
func (s *testServer) payload(field string, size int) string {
	value := base64.StdEncoding.EncodeToString(make([]byte, size))
	if field == "ciphertext" {
		value = s.ciphertext(make([]byte, size))
	}
	return `"` + field + `":"` + value + `"`
}

func (s *testServer) benchmark(b *testing.B, operation, text string) {
	body := []byte(text)
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		reader := bytes.NewReader(body)
		r := s.post(operation, text)
		r.Header.Set("Content-Type", "application/json")
		r.Body = io.NopCloser(reader)
		w := &nullWriter{header: http.Header{}}
		for pb.Next() {
			reader.Reset(body)
			clear(w.header)
			s.router.ServeHTTP(w, r)
			if w.status != http.StatusOK {
				b.Fatalf("got %v, want status 200", w.status)
			}
		}
	})
}

// These benchmarks measure the API and the engine, without the network and without waiting for the audit disk.

func BenchmarkEncrypt(b *testing.B) { benchmark(b, "encrypt", "plaintext") }
func BenchmarkDecrypt(b *testing.B) { benchmark(b, "decrypt", "ciphertext") }

func benchmarkBatch(b *testing.B, operation, field string) {
	const count = 100
	for _, size := range []int{32, 1 << 10} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s := newTestServer(b)
			item := "{" + s.payload(field, size) + "}"
			b.SetBytes(int64(count * size))
			s.benchmark(b, operation, `{"context":"user-pii","items":[`+strings.Repeat(item+",", count-1)+item+`]}`)
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/count, "ns/item")
		})
	}
}

func BenchmarkEncryptBatch(b *testing.B) {
	benchmarkBatch(b, "batch/encrypt", "plaintext")
}
func BenchmarkDecryptBatch(b *testing.B) {
	benchmarkBatch(b, "batch/decrypt", "ciphertext")
}
