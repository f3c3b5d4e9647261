package sink

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/sensitive"
)

// TestCollectorErrorsAreRedacted uses collectors that echo the request, at excessive length, in each part of the
// response that an error quotes. These errors end up in the node's log.
func TestCollectorErrorsAreRedacted(t *testing.T) {
	const token, most = "6ba7b810-9dad-11d1-80b4-00c04fd430c8", 1 << 10
	long := strings.Repeat("x", 1<<20)
	for name, response := range map[string]http.HandlerFunc{
		"item of a bulk": func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, `{"errors":true,"items":[{"create":{"status":403,"error":{"reason":"`+r.Header.Get("Authorization")+`"}}}]}`)
		},
		"status": func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, r.Header.Get("Authorization")+long, http.StatusForbidden)
		},
		"redirection": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", "http://[::1/"+r.Header.Get("Authorization"))
			w.WriteHeader(http.StatusFound)
		},
		"long redirection": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "http://[::1/"+long)
			w.WriteHeader(http.StatusFound)
		},
	} {
		server := httptest.NewServer(response)
		to := &HTTPS{URL: server.URL, Body: Elasticsearch, Scheme: "ApiKey", Token: func() (sensitive.Bytes, error) { return sensitive.New([]byte(token)), nil }}
		c, err := to.open(t.Context(), options{node: "node-1", timeout: time.Minute})
		check(t, err)
		_, err = c.send(t.Context(), []record{{sequence: 1, line: []byte(`{"seq":1}`)}})
		if err == nil || strings.Contains(err.Error(), token[:8]) || len(err.Error()) > most {
			t.Errorf("%s: got %.200v, want an error of at most %d bytes without the token", name, err, most)
		}
		c.close()
		server.Close()
	}
}

// Different batches get different keys. A collector skips a batch whose key it has seen, and a rolled-back log can
// continue with different records.
func TestOtherBatchesHaveOtherKeys(t *testing.T) {
	keys := map[string]bool{}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { keys[r.Header.Get("Idempotency-Key")] = true }))
	defer server.Close()
	c, err := (&HTTPS{URL: server.URL}).open(t.Context(), options{node: "node-1", timeout: time.Minute})
	check(t, err)
	defer c.close()
	for _, hash := range []string{"a", "b", "b"} {
		_, err := c.send(t.Context(), []record{{sequence: 1, line: []byte(`{"seq":1,"hash":"` + strings.Repeat(hash, 64) + `"}`)}})
		check(t, err)
	}
	if len(keys) != 2 {
		t.Errorf("two batches, one of them twice, have the keys %v", keys)
	}
}
