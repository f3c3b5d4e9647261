package clustertest

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// TestCallerSendsOnce checks that Caller never repeats a request. The server reads every second request and then drops
// the connection, which makes net/http retry automatically where it can.
func TestCallerSendsOnce(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut} {
		t.Run(method, func(t *testing.T) {
			var mu sync.Mutex
			seen := 0
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				mu.Lock()
				seen++
				drop := seen%2 == 0
				mu.Unlock()
				if drop {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(http.StatusNoContent)
			}))
			defer s.Close()
			c := NewCaller(nil, time.Minute)
			defer c.Close()
			for i := range 10 {
				var body any
				if method != http.MethodGet && i%4 < 2 {
					body = map[string]string{"a": "b"}
				}
				want := OK
				if i%2 == 1 {
					want = Unknown
				}
				if r := c.Do(t.Context(), method, s.URL, "", body); r.Result().Outcome != want || !r.Sent {
					t.Errorf("request %d: %+v, want %v", i, r, want)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			if seen != 10 {
				t.Errorf("the server saw %d requests, want 10", seen)
			}
		})
	}
}

func TestResponseOutcome(t *testing.T) {
	ended := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/slow":
			<-ended
		case "/denied":
			w.WriteHeader(http.StatusForbidden)
			_, _ = w.Write([]byte(`{"code":"forbidden"}`))
		case "/sealed":
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write([]byte(`{"code":"hsm-unavailable"}`))
		case "/made":
			if r.Header.Get("Authorization") != "Bearer me" || r.Header.Get("Content-Type") != "application/json" {
				w.WriteHeader(http.StatusBadRequest)
			}
		}
	}))
	defer s.Close()
	defer close(ended)
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nowhere := "http://" + gone.Addr().String()
	if err := gone.Close(); err != nil {
		t.Fatal(err)
	}
	tests := map[string]Result{
		s.URL + "/made":   {Outcome: OK, Detail: "200"},
		s.URL + "/denied": {Outcome: Refused, Detail: "403 forbidden"},
		s.URL + "/sealed": {Outcome: Unknown, Detail: "503 hsm-unavailable"},
		s.URL + "/slow":   {Outcome: Unknown, Detail: "no answer in time"},
		nowhere:           {Outcome: Refused, Detail: "no connection"},
	}
	for url, want := range tests {
		timeout := time.Minute // only the request that gets no response may time out
		if strings.HasSuffix(url, "/slow") {
			if testenv.Short(t) {
				continue // the request must be sent before a real timeout
			}
			timeout = time.Second
		}
		c := NewCaller(nil, timeout)
		defer c.Close()
		if got := c.Do(t.Context(), http.MethodPost, url, "me", struct{}{}).Result(); got != want {
			t.Errorf("%s: %+v, want %+v", strings.TrimPrefix(url, s.URL), got, want)
		}
	}
}
