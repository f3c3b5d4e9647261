package client

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// issuer is a fake refresh endpoint. As on the server, a refresh token is valid until its successor is used.
type issuer struct {
	mu    sync.Mutex
	shown int // number of the latest refresh token used
	made  int // number of the latest refresh token issued
	calls int
}

func access(number int, life time.Duration) string {
	claims := fmt.Sprintf(`{"jti":"%d","exp":%d}`, number, time.Now().Add(life).Unix())
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".e30"
}

func (s *issuer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	var req wire.RefreshRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		return nil, err
	}
	recorder := newRecorder()
	var n int
	if _, err := fmt.Sscanf(req.RefreshToken, "refresh-%d", &n); err != nil || n < s.shown {
		recorder.WriteHeader(http.StatusUnauthorized)
		return recorder.Result(), nil
	}
	s.shown = n
	s.made = n + 1
	recorder.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(recorder).Encode(wire.RefreshResponse{
		AccessToken: access(s.made, time.Hour), RefreshToken: fmt.Sprintf("refresh-%d", s.made), ExpiresAt: time.Now().Add(time.Hour).Format(time.RFC3339),
	})
	return recorder.Result(), nil
}

func tokenFile(t *testing.T, path string, s *issuer) *TokenFile {
	t.Helper()
	c, err := New(Config{Server: "https://node.example"})
	if err != nil {
		t.Fatal(err)
	}
	c.http = &http.Client{Transport: s}
	f, err := NewTokenFile(c, path)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// savedTokens writes a token file like `cryptoserve app create --save`, with an expired access token.
func savedTokens(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "app.json")
	text := fmt.Sprintf(`{"app_id":"app_shop_0123456789abcdef","access_token":%q,"refresh_token":"refresh-1","kept":"as it is"}`, access(1, -time.Minute))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestTokenFileShared checks that only one of the processes sharing a token file refreshes it and the others read the
// result.
func TestTokenFileShared(t *testing.T) {
	path, s := savedTokens(t), &issuer{shown: 1}
	var wait sync.WaitGroup
	for range 10 {
		f := tokenFile(t, path, s) // simulates another process
		wait.Go(func() {
			for range 3 {
				if token, err := f.Token(t.Context()); err != nil || !tokenExpiry(token).After(time.Now()) {
					t.Errorf("got expiry %v, %v, want an unexpired token", tokenExpiry(token), err)
				}
			}
		})
	}
	wait.Wait()
	if s.calls != 1 {
		t.Errorf("%d refreshes, want one", s.calls)
	}
	text, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(text), `"refresh-2"`) || !strings.Contains(string(text), `"as it is"`) {
		t.Errorf("the file holds %s, %v", text, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v, want mode 0600", info.Mode(), err)
	}
}

// TestTokenFileThatCannotBeWritten simulates a lost write. The new tokens are still used, and the next process starts
// from the old ones.
func TestTokenFileThatCannotBeWritten(t *testing.T) {
	path, s := savedTokens(t), &issuer{shown: 1}
	// Access the file through a symlink, which must be preserved.
	link := filepath.Join(t.TempDir(), "link.json")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		f := tokenFile(t, link, s)
		if _, err := f.Token(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, before, 0o600); err != nil { // undo the write
			t.Fatal(err)
		}
	}
	if s.calls != 2 {
		t.Errorf("%d refreshes", s.calls)
	}
	if _, err := os.Stat(path + ".lock"); err != nil {
		t.Errorf("programs that use another link have another lock: %v", err)
	}
}

func TestTokenFileRefusals(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"two words": "no token", "no tokens": `{"server":"x"}`, "incomplete key": `{"client_key":{"id":"a"}}`,
	} {
		path := filepath.Join(dir, "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := &issuer{}
		if token, err := tokenFile(t, path, s).Token(t.Context()); !errors.Is(err, ErrNoToken) || token != "" || s.calls != 0 {
			t.Errorf("%s: got %v after %d calls, want ErrNoToken, no token and no calls", name, err, s.calls)
		}
	}
	if _, err := tokenFile(t, filepath.Join(dir, "none"), &issuer{}).Token(t.Context()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
}
