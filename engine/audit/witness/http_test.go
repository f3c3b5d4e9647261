package witness

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/engine/audit/treetest"
)

func TestOverHTTP(t *testing.T) {
	log := newLog(t, "cryptoserve/bank/node-1")
	w, _ := open(t, t.TempDir(), newCosigner(t), log)
	server := httptest.NewTLSServer(w.Handler(func(err error) { t.Errorf("fault of the witness: %v", err) }))
	t.Cleanup(server.Close)
	f, err := NewFeeder(w.Cosigner.Key(), PostTo(server.Client(), server.URL+"/"))
	if err != nil {
		t.Fatal(err)
	}
	var tree treetest.Tree
	for _, size := range []int64{2, 5} {
		if _, err := f.Feed(t.Context(), sign(t, log, tree.Grow(size)), &tree); err != nil {
			t.Fatal(err)
		}
	}
	latest, err := w.Latest(log.Origin())
	if err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		path   string
		status int
		want   string
	}{
		{"/" + originHash(log.Origin()) + "/checkpoint", http.StatusOK, string(latest)},
		{"/" + originHash("another") + "/checkpoint", http.StatusNotFound, "not cosigned any checkpoint"},
		{"/%2e%2e%2flock/checkpoint", http.StatusNotFound, "SHA-256"},
	}
	for _, tt := range tests {
		response, err := server.Client().Get(server.URL + tt.path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != tt.status || !strings.Contains(string(body), tt.want) {
			t.Errorf("%s: %d %q, %v, want %d with %q", tt.path, response.StatusCode, body, err, tt.status, tt.want)
		}
	}
	response, err := server.Client().Post(server.URL+"/add-checkpoint", "text/plain", bytes.NewReader(make([]byte, MaxRequestBytes+1)))
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("a large request: %d", response.StatusCode)
	}
}

// TestWitnessesThatMisbehave has what may be at the other end of a wrong URL, or of a witness that is not well.
func TestWitnessesThatMisbehave(t *testing.T) {
	log, key := newLog(t, "cryptoserve/bank/node-1"), newCosigner(t).Key()
	var tree treetest.Tree
	signed := sign(t, log, tree.Grow(5))
	size := 0
	tests := []struct {
		name     string
		response func() (int, string, error)
		want     string
	}{
		{"no connection", func() (int, string, error) { return 0, "", errors.New("connection refused") }, "connection refused"},
		{"a web page", func() (int, string, error) { return http.StatusOK, "<html>\n", nil }, "no valid cosignature"},
		{"not found", func() (int, string, error) { return http.StatusNotFound, "no\nsuch log\n", nil }, `status 404: "no\nsuch log"`},
		{"a size that is none", func() (int, string, error) { return http.StatusConflict, "many\n", nil }, `invalid response "many\n"`},
		{"the same size again", func() (int, string, error) { return http.StatusConflict, "0\n", nil }, "old size 0"},
		{"a size that changes", func() (int, string, error) {
			size = size%4 + 1
			return http.StatusConflict, string(rune('0' + size)), nil
		}, "keeps changing"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f, err := NewFeeder(key, func(context.Context, []byte) (int, []byte, error) {
				status, response, err := tt.response()
				return status, []byte(response), err
			})
			if err != nil {
				t.Fatal(err)
			}
			line, err := f.Feed(t.Context(), signed, &tree)
			if line != nil || err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%q, %v, want an error of one line with %q", line, err, tt.want)
			}
		})
	}
}
