package server_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/server"
)

// expectReleased checks that an encryption succeeds, and that its connection is not used again.
func (f *fixture) expectReleased(t *testing.T, client *http.Client) {
	t.Helper()

	var reused atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused.Store(c.Reused) }}

	// An HTTP/2 client learns of the closure in a separate frame, which may follow the response.
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		request := f.request(t, "POST", encryptPath, validEncryptBody)
		if got := send(t, client, request.WithContext(httptrace.WithClientTrace(t.Context(), trace))); got.StatusCode != http.StatusOK {
			t.Fatalf("got %s: %s", got.Status, got.body)
		}
		if !reused.Load() {
			return
		}
	}
	t.Error("the connection stays open")
}

func TestInvariant25ServingNodeReleasesItsClients(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"stepped back", "stopping"} {
		t.Run(cause, func(t *testing.T) {
			var steppedBack atomic.Bool
			f := newFixture(t, func(c *server.Config) { c.SteppedBack = steppedBack.Load })

			http1, http2 := f.newClient(t, false), f.newClient(t, true)
			send(t, http1, f.request(t, "GET", "/health/live", ""))
			send(t, http2, f.request(t, "GET", "/health/live", ""))

			if cause == "stopping" {
				f.server.AnnounceShutdown()
				f.expectHTTP1(t, f.request(t, "GET", "/health/ready", ""), http.StatusServiceUnavailable, true)
			} else {
				steppedBack.Store(true)
			}

			f.expectReleased(t, http1)
			f.expectReleased(t, http2)
		})
	}
}

func TestStartingNodeHoldsRequests(t *testing.T) {
	t.Parallel()
	started := make(chan struct{})
	f := newFixture(t, func(c *server.Config) { c.Started = started })
	held := f.server.HeldRequests()

	answer, done := httptest.NewRecorder(), make(chan struct{})
	request := f.request(t, "POST", encryptPath, validEncryptBody)
	go func() {
		defer close(done)
		f.server.Handler().ServeHTTP(answer, request)
	}()
	for held.Load() == 0 {
		select {
		case <-done:
			t.Fatal("the request was not held")
		case <-time.After(time.Millisecond):
		}
	}

	// Each of these would block if it were held.
	for _, path := range []string{"/health/live", "/health/ready", "/health/state", "/v1/sys/health", "/api/v1/cluster/seal"} {
		send(t, f.client, f.request(t, "GET", path, ""))
	}
	held.Add(server.MaxHeldRequests)
	f.expectHTTP1(t, f.request(t, "POST", encryptPath, validEncryptBody), http.StatusOK, false)

	close(started)
	<-done
	if answer.Code != http.StatusOK {
		t.Errorf("the held request got %d: %s", answer.Code, answer.Body)
	}
}
