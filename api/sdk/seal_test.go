package sdk

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// keyServer is a fake node that issues the message key of the first test vector.
type keyServer struct {
	t   *testing.T
	key keyVector

	mu            sync.Mutex
	sessionClient []int  // message count of each key request
	worked        int    // messages encrypted or decrypted on the server
	refuse        string // error code to return
	delay         func() // called before a key is issued
}

func (l *keyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := httptest.NewRecorder()
	var in struct {
		wire.OpenMessageKeyRequest
		Ciphertext []byte
		Plaintext  []byte
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, err
	}
	resp := wire.MessageKeyResponse{Key: l.key.Key, Messages: in.Messages, Seconds: 60}
	switch {
	case in.IfAvailable && l.refuse == "not available":
		w.WriteHeader(http.StatusNoContent)
	case strings.Contains(r.URL.Path, "message-key") && l.refuse != "":
		writeProblem(w, http.StatusForbidden, l.refuse)
	case strings.HasSuffix(r.URL.Path, "/message-key"):
		l.sessionClient = append(l.sessionClient, in.Messages)
		if l.delay != nil {
			l.delay()
		}
		resp.Head = l.key.Head
		writeJSON(w, resp)
	case strings.HasSuffix(r.URL.Path, "/message-key/open"):
		l.sessionClient = append(l.sessionClient, in.Messages)
		if !bytes.Equal(in.Head, l.key.Head) {
			l.t.Errorf("asked for the key of %q", in.Head)
		}
		writeJSON(w, resp)
	case strings.HasSuffix(r.URL.Path, "/encrypt"):
		l.worked++
		writeJSON(w, wire.EncryptResponse{Ciphertext: []byte("by the node")})
	default:
		l.worked++
		writeJSON(w, wire.DecryptResponse{Plaintext: []byte("by the node")})
	}
	return w.Result(), nil
}

func newKeyApp(t *testing.T) (*App, *keyServer, *time.Time) {
	t.Helper()
	l := &keyServer{t: t, key: readVectors(t).MessageKeys[0]}
	app, err := Open(t.Context(), Config{Client: client.Config{
		Server: "https://node.example", Token: client.StaticToken("a"), Transport: l, Retry: client.Retry{Attempts: 1},
	}})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	app.now = func() time.Time { return now }
	return app, l, &now
}

// TestSealUsesAKeyAsAllowed checks that Seal honors the message limit and lifetime of a key.
func TestSealUsesAKeyAsAllowed(t *testing.T) {
	app, l, now := newKeyApp(t)
	seal := func(n int) {
		t.Helper()
		for range n {
			if frame, err := app.Seal(t.Context(), "user-pii", []byte("p")); err != nil || !bytes.HasPrefix(frame, l.key.Head) {
				t.Fatalf("got %q, %v, want a frame starting with the key's header", frame, err)
			}
		}
	}
	seal(initialMessages)
	seal(1) // exceeds the message limit
	*now = now.Add(time.Minute)
	seal(1) // the key has expired
	if len(l.sessionClient) != 3 || l.sessionClient[0] != 1000 || l.sessionClient[1] != 2000 || l.sessionClient[2] != 2000 || l.worked != 0 {
		t.Errorf("keys for %v messages; the node encrypted %d", l.sessionClient, l.worked)
	}
	if _, err := app.Seal(t.Context(), "user-pii", nil, Algorithm("AES-256-GCM-SIV")); err != nil || l.worked != 1 {
		t.Errorf("with an algorithm of its own: %v", err)
	}
}

// TestSealWithALateKey checks that a key's lifetime is measured from when it was requested.
func TestSealWithALateKey(t *testing.T) {
	app, l, now := newKeyApp(t)
	l.delay = func() { *now = now.Add(time.Minute) }
	if frame, err := app.Seal(t.Context(), "user-pii", []byte("p")); err != nil || string(frame) != "by the node" {
		t.Errorf("got %q, %v, want %q", frame, err, "by the node")
	}
}

// TestExpiredKeyIsDropped checks that an expired key is dropped even if Seal is not called again.
func TestExpiredKeyIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app, _, _ := newKeyApp(t)
		if _, err := app.Seal(t.Context(), "user-pii", []byte("p")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if app.keys.seal.byName["user-pii"].key.Load() != nil {
			t.Error("the key is there after its end")
		}
	})
}

// TestSealFallsBackWithoutMessageKeys checks that Seal encrypts on the node when message keys are denied, and backs off
// before requesting one again.
func TestSealFallsBackWithoutMessageKeys(t *testing.T) {
	for _, code := range []string{"forbidden", "algorithm-disallowed", "not-found", "not available"} {
		app, l, now := newKeyApp(t)
		l.refuse = code
		for range 3 {
			if frame, err := app.Seal(t.Context(), "user-pii", []byte("p")); err != nil || string(frame) != "by the node" {
				t.Fatalf("got %q, %v, want %q", frame, err, "by the node")
			}
		}
		l.refuse = ""
		*now = now.Add(deniedBackoff)
		if _, err := app.Seal(t.Context(), "user-pii", []byte("p")); err != nil || l.worked != 3 || len(l.sessionClient) != 1 {
			t.Errorf("%s: %v; the node encrypted %d and gave out %d keys", code, err, l.worked, len(l.sessionClient))
		}
	}
}

// TestOpenDecryptsLocally checks that the node decrypts the first message with a given header and later ones are
// decrypted locally.
func TestOpenDecryptsLocally(t *testing.T) {
	app, l, _ := newKeyApp(t)
	for i, m := range l.key.Messages {
		got, err := app.Open(t.Context(), "user-pii", m.Ciphertext, Bind(m.AssociatedData))
		if want := string(m.Plaintext); err != nil || i > 0 && string(got) != want || i == 0 && string(got) != "by the node" {
			t.Errorf("message %d: %q, %v", i, got, err)
		}
	}
	if len(l.sessionClient) != 1 || l.worked != 1 {
		t.Errorf("%d keys, and %d messages by the node", len(l.sessionClient), l.worked)
	}
	frame := l.key.Messages[1].Ciphertext
	if got, err := app.Open(t.Context(), "user-pii", frame, Bind([]byte("other"))); !errors.Is(err, client.ErrDecryptFailed) || got != nil {
		t.Errorf("with other associated data: %q, %v", got, err)
	}
	for _, r := range [][]byte{nil, []byte("text where bytes belong"), frame[:20]} { // malformed frames go to the node
		if got, err := app.Open(t.Context(), "user-pii", r); err != nil || string(got) != "by the node" {
			t.Errorf("%q: got %q, %v, want %q", r, got, err, "by the node")
		}
	}
}

// TestSealConcurrently checks that goroutines share one key and its message count.
func TestSealConcurrently(t *testing.T) {
	app, l, _ := newKeyApp(t)
	var wait sync.WaitGroup
	for range 10 {
		wait.Go(func() {
			for range initialMessages / 10 {
				if _, err := app.Seal(t.Context(), "user-pii", []byte("p")); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wait.Wait()
	if len(l.sessionClient) != 1 {
		t.Errorf("%d keys", len(l.sessionClient))
	}
}

func BenchmarkSeal(b *testing.B) {
	k := readVectors(b).MessageKeys[0]
	key, err := newMessageKey(k.Head, k.Key, maxMessages, time.Now().Add(time.Hour))
	if err != nil {
		b.Fatal(err)
	}
	app := &App{now: time.Now}
	slot, _ := app.keys.seal.slot("user-pii")
	slot.key.Store(key)
	message := make([]byte, 32)
	b.ReportAllocs()
	for b.Loop() {
		key.remaining.Store(1)
		if _, err := app.Seal(b.Context(), "user-pii", message); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
}
