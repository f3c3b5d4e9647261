package sink

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/sensitive"
	"cryptoserve/tools/dev/testenv"
)

// TestCollectorRefusesForAWhile uses a collector that rejects large batches and has a temporary outage. All records
// must arrive, and the secret must not be logged.
func TestCollectorRefusesForAWhile(t *testing.T) {
	testenv.Slow(t)
	const token = "a1b2-token-of-a-test"
	c := &taken{t: t, times: map[uint64]int{}}
	keys := map[string]string{}
	var mu sync.Mutex
	accept := false
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		switch key := r.Header.Get("Idempotency-Key"); {
		case r.Header.Get("Authorization") != "Bearer "+token || r.Header.Get("Content-Type") != "application/x-ndjson":
			t.Errorf("headers %v", r.Header)
		case keys[key] != "" && keys[key] != string(body):
			t.Errorf("the key %s has two batches", key)
		default:
			keys[key] = string(body)
		}
		switch {
		case len(body) > 20_000:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		case !accept && (c.all(89) || bytes.Contains(body, []byte(`"seq":90,`))):
			http.Error(w, "cannot read what came with "+r.Header.Get("Authorization"), http.StatusBadRequest)
		default:
			for line := range strings.Lines(string(body)) {
				c.record(line)
			}
		}
	}))
	defer server.Close()
	l := newLog(t)
	last := appendRecords(t, l, 200)
	config := config(l, t.TempDir(), &HTTPS{URL: server.URL, Scheme: "Bearer", Token: func() (sensitive.Bytes, error) { return sensitive.New([]byte(token)), nil }})
	var body lockedBuffer
	config.Logger = slog.New(slog.NewTextHandler(&body, nil))
	s, _ := run(t, config)
	for !c.all(89) || !strings.Contains(body.String(), "returned 400") {
		time.Sleep(time.Millisecond)
	}
	if !s.Needs(90) || s.Needs(89) {
		t.Errorf("the status is %+v", s.Status())
	}
	mu.Lock()
	accept = true
	mu.Unlock()
	for !c.all(last) || s.Needs(last) {
		time.Sleep(time.Millisecond)
	}
	if rejected := s.Status().Rejected; rejected.Records > 0 {
		t.Errorf("it lacks %+v", rejected)
	}
	if strings.Contains(body.String(), token) {
		t.Errorf("the log has the token:\n%s", body.String())
	}
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func TestFIPSModeRejectsShortHMACKey(t *testing.T) {
	for _, c := range []struct {
		mode     algs.Mode
		keyBytes int
		rejected bool
	}{{algs.Preferred, 13, false}, {algs.Enabled, 13, true}, {algs.Enabled, 14, false}} {
		key := func() (sensitive.Bytes, error) { return sensitive.New(make([]byte, c.keyBytes)), nil }
		target := &HTTPS{URL: "https://collector.invalid", Key: key, FIPS: c.mode}
		if _, err := target.open(t.Context(), options{}); (err != nil) != c.rejected {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
