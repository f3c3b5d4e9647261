package api

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/api/auth"
	"cryptoserve/api/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

func (echoEngine) Admit(*usecase.Call, rights.Action) error { return nil }

func (echoEngine) CatchUp(context.Context, *usecase.Call, rights.Action) error { return nil }

func (echoEngine) MayBring(context.Context, *usecase.Call, rights.Action) error { return nil }

// echoEngine returns its input as the ciphertext or plaintext. It implements only encryption and decryption.
type echoEngine struct {
	Engine

	failure error
	given   *[]byte
}

func (e echoEngine) Encrypt(_ context.Context, c *usecase.Call, in *engine.EncryptRequest) (engine.EncryptResult, error) {
	c.Receipt.Node, c.Receipt.Sequence = "node-1", 1
	return engine.EncryptResult{
		Ciphertext: append(in.Dst[:0], in.Plaintext...), Algorithm: "AES-256-GCM", KeyID: "key_user-pii_0123456789abcdef", Format: 4,
	}, e.failure
}

func (e echoEngine) Decrypt(_ context.Context, c *usecase.Call, in *engine.DecryptRequest) (engine.DecryptResult, error) {
	c.Receipt.Node, c.Receipt.Sequence = "node-1", 1
	return engine.DecryptResult{Plaintext: append(in.Dst[:0], in.Ciphertext...), KeyID: "key_user-pii_0123456789abcdef"}, e.failure
}

// batch gives the items back.
func (echoEngine) batch(c *usecase.Call, in *engine.BatchRequest) (engine.BatchResult, error) {
	c.Receipt.Node, c.Receipt.Sequence = "node-1", 1
	out := engine.BatchResult{Items: make([]engine.BatchItemResult, len(in.Items)), Dst: in.Dst[:0]}
	for i := range in.Items {
		start := len(out.Dst)
		out.Dst = append(out.Dst, in.Items[i].Data...)
		out.Items[i] = engine.BatchItemResult{
			Data: out.Dst[start:], Algorithm: "AES-256-GCM", KeyID: "key_user-pii_0123456789abcdef", Format: 4,
		}
	}
	return out, nil
}

func (e echoEngine) EncryptBatch(_ context.Context, c *usecase.Call, in *engine.BatchRequest) (engine.BatchResult, error) {
	return e.batch(c, in)
}

func (e echoEngine) DecryptBatch(_ context.Context, c *usecase.Call, in *engine.BatchRequest) (engine.BatchResult, error) {
	return e.batch(c, in)
}

func (echoEngine) HashPassword(_ context.Context, c *usecase.Call, _ string, pass []byte) (engine.PasswordResult, error) {
	c.Receipt.Node, c.Receipt.Sequence = "node-1", 1
	return engine.PasswordResult{Hash: strconv.Itoa(len(pass)), Algorithm: "scrypt"}, nil
}

// KeyDecrypt keeps what it returns, to see what becomes of it.
func (e echoEngine) KeyDecrypt(_ context.Context, c *usecase.Call, in *engine.KeyDecryptRequest) (engine.SecretResult, error) {
	c.Receipt.Node, c.Receipt.Sequence = "node-1", 1
	*e.given = bytes.Clone(in.Ciphertext)
	return engine.SecretResult{Secret: *e.given, KeyID: "key_user-pii_0123456789abcdef", Algorithm: "RSA-OAEP-2048"}, nil
}

func (echoEngine) Refuse(_ context.Context, _ *usecase.Call, _ rights.Action, _ string, cause error) error {
	return cause
}

type allowAllAuth struct{ subject *rights.Subject }

func (a allowAllAuth) Authenticate(string) (*rights.Subject, error) { return a.subject, nil }

func (a allowAllAuth) Verify(string) (*rights.Subject, error) { return a.subject, nil }

func (a allowAllAuth) Certificate(*x509.Certificate) (*rights.Subject, error) { return a.subject, nil }

func (allowAllAuth) Issue(context.Context, *usecase.Call, *directory.Application) (auth.Tokens, error) {
	return auth.Tokens{}, nil
}

func (allowAllAuth) Revoke(context.Context, *usecase.Call, string) error { return nil }

func (allowAllAuth) Refresh(context.Context, *usecase.Call, string) (auth.Tokens, error) {
	return auth.Tokens{}, nil
}

func echoServer(tb testing.TB) *Server {
	tb.Helper()
	a := allowAllAuth{&rights.Subject{Kind: rights.KindApplication, ID: "app"}}
	s, err := New(Config{
		Engine: echoEngine{given: new([]byte)}, Auth: a, Tokens: a, Log: slog.New(slog.DiscardHandler), TLS: TLSConfig(false, false, nil),
		State: func() wire.State { return wire.State{State: "operational"} }, Ready: func() error { return nil },
	})
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

func post(path, body string) *http.Request {
	return httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
}

// decoderBuffers returns the private byte buffers of the exchange's decoder by field name.
func decoderBuffers(t *testing.T, x *exchange) map[string][]byte {
	t.Helper()
	buffers := map[string][]byte{}
	for field, value := range reflect.ValueOf(&x.decoder).Elem().Fields() {
		if field.Type == reflect.TypeFor[[]byte]() {
			buffers[field.Name] = value.Bytes()
		}
	}
	if len(buffers) < 2 {
		t.Fatalf("found %d decoder buffers, want at least the arena and the unescaped string", len(buffers))
	}
	return buffers
}

// TestNothingSecretStaysInTheBuffers looks at the pooled memory after each kind of request (invariant 7).
func TestNothingSecretStaysInTheBuffers(t *testing.T) {
	const secretText = "correct horse battery staple"
	encoded := base64.StdEncoding.EncodeToString([]byte(secretText))
	escaped := strings.ReplaceAll(encoded, "Y", `\u0059`)
	if escaped == encoded {
		t.Fatal("nothing is escaped")
	}
	for name, r := range map[string]*http.Request{
		"encrypt":          post("/api/v1/crypto/encrypt", `{"plaintext":"`+encoded+`","context":"user-pii"}`),
		"encrypt, escaped": post("/api/v1/crypto/encrypt", `{"plaintext":"`+escaped+`","context":"user-pii"}`),
		"encrypt, refused": post("/api/v1/crypto/encrypt", `{"plaintext":"`+encoded+`","x":1}`),
		"encrypt, broken":  post("/api/v1/crypto/encrypt", `{"plaintext":"`+encoded[:len(encoded)-4]+`****","context":"user-pii"}`),
		"encrypt, chunked": post("/api/v1/crypto/encrypt", strings.Repeat(" ", 5000)+`{"plaintext":"`+encoded+`","context":"user-pii"}`),
		"decrypt":          post("/api/v1/crypto/decrypt", `{"ciphertext":"`+encoded+`","context":"user-pii"}`),
		"batch":            post("/api/v1/crypto/batch/encrypt", `{"context":"a","items":[{"plaintext":"`+encoded+`","reference":"`+secretText+`"}]}`),
		"batch, refused":   post("/api/v1/crypto/batch/encrypt", `{"context":"a","items":[{"plaintext":"`+encoded+`"},{"plaintext":"`+escaped+`"},7]}`),
		"batch, decrypt":   post("/api/v1/crypto/batch/decrypt", `{"context":"a","items":[{"ciphertext":"`+encoded+`"},{"ciphertext":"`+encoded+`"}]}`),
		"password":         post("/api/v1/crypto/password/hash", `{"password":"`+secretText+`"}`),
		"password, escape": post("/api/v1/crypto/password/hash", `{"password":"\u0063`+secretText[1:]+`"}`),
		"password, refuse": post("/api/v1/crypto/password/hash", `{"password":"`+secretText+`","x":1}`),
		"key":              post("/api/v1/crypto/key/decrypt", `{"key":"k","ciphertext":"`+encoded+`"}`),
		"key, refused":     post("/api/v1/crypto/key/decrypt", `{"key":"k","ciphertext":"`+encoded+`","x":1}`),
	} {
		t.Run(name, func(t *testing.T) {
			if name == "encrypt, chunked" {
				r.ContentLength = -1
			}
			s := echoServer(t)
			x := new(exchange)
			s.exchanges.New = func() any { return x }
			w := httptest.NewRecorder()
			s.Handler().ServeHTTP(w, r)
			if want := map[bool]int{true: 400, false: 200}[strings.Contains(name, "refuse") || strings.Contains(name, "broken")]; w.Code != want {
				t.Fatalf("status %d: %s", w.Code, w.Body)
			}
			buffers := decoderBuffers(t, x)
			buffers["body"] = x.body
			if strings.HasSuffix(r.URL.Path, "/decrypt") {
				buffers["result"], buffers["out"], buffers["given"] = x.result, x.out, *s.config.Engine.(echoEngine).given
			}
			for _, list := range [][]engine.BatchItem{x.decoder.Batch[:cap(x.decoder.Batch)], x.batch.Items} {
				if slices.ContainsFunc(list, func(i engine.BatchItem) bool { return i.Data != nil }) {
					t.Error("an item is still held")
				}
			}
			for part, b := range buffers {
				b = b[:cap(b)]
				if bytes.Contains(b, []byte(secretText[:12])) || bytes.Contains(b, []byte(encoded[:8])) {
					t.Errorf("%s still holds the plaintext", part)
				}
			}
			if cap(x.body) == 0 {
				t.Error("the exchange under test was not used")
			}
		})
	}
}

// TestLargeBuffersAreNotKept has large requests leave none of their memory to the next one, which may be small, slow and counted for little.
func TestLargeBuffersAreNotKept(t *testing.T) {
	s := echoServer(t)
	x := new(exchange)
	s.exchanges.New = func() any { return x }
	for _, size := range []int{64 << 10, 1 << 20, codec.MaxPooledBytes} {
		body := `{"ciphertext":"` + base64.StdEncoding.EncodeToString(make([]byte, size)) + `","context":"user-pii"}`
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, post("/api/v1/crypto/decrypt", body))
		if w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
		buffers := decoderBuffers(t, x)
		buffers["body"], buffers["result"], buffers["out"] = x.body, x.result, x.out
		for part, b := range buffers {
			if cap(b) > 16<<10 {
				t.Errorf("%s keeps %d bytes of a request of %d", part, cap(b), size)
			}
		}
	}
}

// brokenWriter fails and keeps what it was given, as the HTTP/2 server does when a stream ends during a write.
type brokenWriter struct {
	http.ResponseWriter
	held []byte
}

func (b *brokenWriter) Write(p []byte) (int, error) {
	b.held = p
	return 0, errors.New("stream closed")
}

func TestABufferThatMayStillBeReadIsNotReused(t *testing.T) {
	s := echoServer(t)
	x := new(exchange)
	s.exchanges.New = func() any { return x }
	w := &brokenWriter{ResponseWriter: httptest.NewRecorder()}
	s.Handler().ServeHTTP(w, post("/api/v1/crypto/decrypt", `{"ciphertext":"aGVsbG8=","context":"user-pii"}`))
	if !strings.HasPrefix(string(w.held), `{"plaintext":"aGVsbG8="`) {
		t.Errorf("the buffer was changed: %q", w.held)
	}
	if x.out != nil {
		t.Error("the buffer went back to the pool")
	}
}

func TestSlowRequestsAreLogged(t *testing.T) {
	for name, slow := range map[string]bool{"slow": true, "usual": false} {
		t.Run(name, func(t *testing.T) {
			s := echoServer(t)
			var log bytes.Buffer
			s.config.Log = slog.New(slog.NewTextHandler(&log, nil))
			if slow {
				s.config.Limits.SlowRequest = 0
			}
			s.Handler().ServeHTTP(httptest.NewRecorder(), post("/api/v1/crypto/encrypt", `{"plaintext":"","context":"user-pii"}`))
			if got := strings.Contains(log.String(), "slow request"); got != slow {
				t.Errorf("the log is %q", log.String())
			}
		})
	}
}
