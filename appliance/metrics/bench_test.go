package metrics

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/hsm"
)

// BenchmarkScrape measures the CPU time of one scrape. At a 15 s scrape interval, 15 ms is 0.1% of a core.
func BenchmarkScrape(b *testing.B) {
	r := &Snapshot{}
	for i := range 150 {
		t := server.Traffic{Route: strconv.Itoa(i), Refused: map[string]uint64{"forbidden": 1, "rate-limited": 2}}
		if i < 28 {
			t.Operation = t.Route
		}
		r.Traffic = append(r.Traffic, t)
	}
	for i := range 15 {
		r.HSMStats.Operations = append(r.HSMStats.Operations, hsm.Operation{Name: strconv.Itoa(i)})
	}
	h := Handler(Config{Read: func() *Snapshot { return r }, Log: slog.New(slog.DiscardHandler)})
	for b.Loop() {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
		if w.Code != http.StatusOK {
			b.Fatalf("GET /metrics: got status %d, want 200: %s", w.Code, w.Body)
		}
	}
}
