package server_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/engine/fault"
)

// TestSlowLogFileBlocksNoOtherRequest checks that a slow read of a public log file does not delay other requests.
func TestSlowLogFileBlocksNoOtherRequest(t *testing.T) {
	t.Parallel()
	reading, end := make(chan struct{}, 100), make(chan struct{})
	f := newFixture(t, func(c *server.Config) {
		c.LogFiles = func(ctx context.Context, node, path string) ([]byte, error) {
			if node != "slow" {
				return nil, fault.New(fault.NotFound, "test", "")
			}
			reading <- struct{}{}
			select {
			case <-end:
			case <-ctx.Done():
			}
			return []byte(path), ctx.Err()
		}
	})
	// These paths are not in the OpenAPI document, so skip response validation.
	files := &http.Client{Transport: f.transport(t, true)}
	ask := func(method, path string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, "https://"+f.address+path, nil)
		if err != nil {
			return 0
		}
		resp, err := files.Do(r)
		if err != nil {
			return 0
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	answers := make(chan int, 5)
	for range cap(answers) {
		go func() { answers <- ask(http.MethodGet, "/tlog/slow/tile/0/000") }()
	}
	<-reading
	if a := f.do(t, "GET", "/health/live", ""); a.StatusCode != http.StatusOK {
		t.Errorf("while somebody reads a log: %s", a.Status)
	}
	close(end)
	for range cap(answers) {
		select {
		case status := <-answers:
			if status != http.StatusOK {
				t.Errorf("a reader got %d", status)
			}
		case <-time.After(time.Minute):
			t.Fatal("a reader got no answer")
		}
	}
	if status := ask(http.MethodGet, "/tlog/other/checkpoint"); status != http.StatusNotFound {
		t.Errorf("a log that is not there: %d", status)
	}
	if status := ask(http.MethodPost, "/tlog/slow/checkpoint"); status != http.StatusMethodNotAllowed {
		t.Errorf("writing to a log: %d", status)
	}
}
