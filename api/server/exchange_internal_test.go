package server

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// testServer is a server without a listener in front of a real engine. Its application may use the context user-pii.
type testServer struct {
	*Server
	node          *enginetest.Node
	hsm           *recordingHSM
	subject       *rbac.Subject
	authorization string
}

// recordingHSM retains the last plaintext it returned, so that tests can check that it is zeroized.
type recordingHSM struct {
	keyring.HSM
	plaintext []byte
}

func (h *recordingHSM) DecryptGCM(ctx context.Context, blob, sealed, associated []byte) (_ []byte, err error) {
	h.plaintext, err = h.HSM.DecryptGCM(ctx, blob, sealed, associated)
	return h.plaintext, err
}

func newTestServer(tb testing.TB) *testServer {
	tb.Helper()
	s := &testServer{hsm: new(recordingHSM)}
	s.node = enginetest.New(tb, func(c *engine.Config) { s.hsm.HSM, c.HSM = c.HSM, s.hsm })
	app := s.node.CreateApplication(enginetest.TenantID, "shop", contexts.ContextSpec{Name: "user-pii"})
	verifier, err := auth.NewVerifier(auth.VerifierConfig{Directory: s.node.Engine.Authn, Now: s.node.Clock.Now})
	s.node.Check(err)
	issuer, err := auth.NewIssuer(s.node.Engine.Authn, s.node.Clock.Now)
	s.node.Check(err)
	token, _, err := issuer.IssueAccess(tb.Context(), app)
	s.node.Check(err)
	s.authorization = "Bearer " + token
	s.subject, err = verifier.Verify(token)
	s.node.Check(err)
	s.Server, err = New(Config{
		Engine: s.node.Engine, Auth: verifier, Tokens: issuer, Log: slog.New(slog.DiscardHandler),
		TLS:   TLSConfig(false, false, nil),
		State: func() wire.State { return wire.State{State: "operational"} }, Ready: func() error { return nil },
	})
	s.node.Check(err)
	return s
}

// post creates a request of the application for a cryptographic operation.
func (s *testServer) post(operation, body string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/api/v1/crypto/"+operation, strings.NewReader(body))
	r.Header.Set("Authorization", s.authorization)
	return r
}

// ciphertext returns an encryption of a plaintext in base64.
func (s *testServer) ciphertext(plaintext []byte) string {
	in := &encryption.EncryptRequest{Context: "user-pii", Plaintext: plaintext}
	out, err := s.node.Engine.Encryption.Encrypt(context.Background(), &usecase.Call{Subject: s.subject}, in)
	s.node.Check(err)
	return base64.StdEncoding.EncodeToString(out.Ciphertext)
}

// hsmCiphertext creates the HSM-protected key k, and returns an encryption of a plaintext with it in base64.
func (s *testServer) hsmCiphertext(plaintext []byte) string {
	ctx, owner := context.Background(),
		entity.User{ID: "user_1", Name: "alice", Roles: []entity.Role{entity.Owner}}
	spec := namedkeys.KeySpec{Name: "k", Context: "user-pii", Algorithm: "AES-256-GCM", Protection: keys.HSM}
	s.node.AddUser(owner)
	_, err := s.node.Engine.NamedKeys.CreateKey(ctx, enginetest.UserCall(owner.ID), spec)
	s.node.Check(err)
	in := &keyops.KeyEncryptRequest{Key: "k", Plaintext: plaintext}
	out, err := s.node.Engine.KeyOps.KeyEncrypt(ctx, &usecase.Call{Subject: s.subject}, in)
	s.node.Check(err)
	return base64.StdEncoding.EncodeToString(out.Ciphertext)
}

// pinExchange makes the next request use a new exchange, and returns it.
func (s *testServer) pinExchange() *exchange {
	x := new(exchange)
	s.exchanges = sync.Pool{New: func() any { return x }}
	return x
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

// TestNothingSecretStaysInTheBuffers checks that pooled buffers hold no plaintext after each kind of request (invariant
// 7).
func TestNothingSecretStaysInTheBuffers(t *testing.T) {
	testenv.Slow(t)
	const secretText = "correct horse battery staple"
	encoded := base64.StdEncoding.EncodeToString([]byte(secretText))
	escaped := strings.ReplaceAll(encoded, "Y", `\u0059`)
	if escaped == encoded {
		t.Fatal("nothing is escaped")
	}
	s := newTestServer(t)
	ciphertext, hsmCiphertext := s.ciphertext([]byte(secretText)), s.hsmCiphertext([]byte(secretText))
	for name, r := range map[string]*http.Request{
		"encrypt":          s.post("encrypt", `{"plaintext":"`+encoded+`","context":"user-pii"}`),
		"encrypt, escaped": s.post("encrypt", `{"plaintext":"`+escaped+`","context":"user-pii"}`),
		"encrypt, refused": s.post("encrypt", `{"plaintext":"`+encoded+`","x":1}`),
		"encrypt, broken":  s.post("encrypt", `{"plaintext":"`+encoded[:len(encoded)-4]+`****","context":"user-pii"}`),
		"encrypt, chunked": s.post("encrypt",
			strings.Repeat(" ", 5000)+`{"plaintext":"`+encoded+`","context":"user-pii"}`),
		"decrypt": s.post("decrypt", `{"ciphertext":"`+ciphertext+`","context":"user-pii"}`),
		"batch": s.post("batch/encrypt",
			`{"context":"user-pii","items":[{"plaintext":"`+encoded+`","reference":"`+secretText+`"}]}`),
		"batch, refused": s.post("batch/encrypt",
			`{"context":"user-pii","items":[{"plaintext":"`+encoded+`"},{"plaintext":"`+escaped+`"},7]}`),
		"batch, decrypt": s.post("batch/decrypt",
			`{"context":"user-pii","items":[{"ciphertext":"`+ciphertext+`"},{"ciphertext":"`+ciphertext+`"}]}`),
		"password": s.post("password/hash", `{"password":"`+secretText+`","algorithm":"PBKDF2-SHA512"}`),
		"password, escape": s.post("password/hash",
			`{"password":"\u0063`+secretText[1:]+`","algorithm":"PBKDF2-SHA512"}`),
		"password, refuse": s.post("password/hash", `{"password":"`+secretText+`","x":1}`),
		"key":              s.post("key/decrypt", `{"key":"k","ciphertext":"`+hsmCiphertext+`"}`),
		"key, refused":     s.post("key/decrypt", `{"key":"k","ciphertext":"`+encoded+`","x":1}`),
	} {
		t.Run(name, func(t *testing.T) {
			if name == "encrypt, chunked" {
				r.ContentLength = -1
			}
			x := s.pinExchange()
			w := httptest.NewRecorder()
			s.Handler().ServeHTTP(w, r)
			if want := map[bool]int{true: 400, false: 200}[strings.Contains(name, "refuse") || strings.Contains(name, "broken")]; w.Code != want {
				t.Fatalf("status %d: %s", w.Code, w.Body)
			}
			buffers := decoderBuffers(t, x)
			buffers["body"] = x.body
			if strings.HasSuffix(r.URL.Path, "/decrypt") {
				buffers["result"], buffers["out"], buffers["HSM result"] = x.result, x.out, s.hsm.plaintext
			}
			if name == "key" && s.hsm.plaintext == nil {
				t.Error("the HSM was not used")
			}
			for _, list := range [][]encryption.BatchItem{x.decoder.Batch[:cap(x.decoder.Batch)], x.batch.Items} {
				if slices.ContainsFunc(list, func(i encryption.BatchItem) bool { return i.Data != nil }) {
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

// TestLargeBuffersAreNotKept checks that large buffers are not pooled. A small, slow request could otherwise hold
// memory that it is not charged for.
func TestLargeBuffersAreNotKept(t *testing.T) {
	s := newTestServer(t)
	x := s.pinExchange()
	for _, size := range []int{64 << 10, 1 << 20, codec.MaxPooledBytes} {
		body := `{"ciphertext":"` + s.ciphertext(make([]byte, size)) + `","context":"user-pii"}`
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, s.post("decrypt", body))
		if w.Code != http.StatusOK {
			t.Fatalf("got %d: %s, want 200", w.Code, w.Body)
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

// brokenWriter fails but retains the buffer, as the HTTP/2 server does when a stream closes during a write.
type brokenWriter struct {
	http.ResponseWriter
	held []byte
}

func (b *brokenWriter) Write(p []byte) (int, error) {
	b.held = p
	return 0, errors.New("stream closed")
}

func TestABufferThatMayStillBeReadIsNotReused(t *testing.T) {
	s := newTestServer(t)
	x := s.pinExchange()
	w := &brokenWriter{ResponseWriter: httptest.NewRecorder()}
	s.Handler().ServeHTTP(w, s.post("decrypt",
		`{"ciphertext":"`+s.ciphertext([]byte("hello"))+`","context":"user-pii"}`))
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
			s := newTestServer(t)
			var log bytes.Buffer
			s.config.Log = slog.New(slog.NewTextHandler(&log, nil))
			if slow {
				s.config.Limits.SlowRequest = 0
			}
			s.Handler().ServeHTTP(httptest.NewRecorder(), s.post("encrypt", `{"plaintext":"","context":"user-pii"}`))
			if got := strings.Contains(log.String(), "slow request"); got != slow {
				t.Errorf("the log is %q", log.String())
			}
		})
	}
}
