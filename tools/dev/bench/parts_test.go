package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// TestBareStreams round-trips streams with lengths around the chunk boundaries through the bare server's handlers.
func TestBareStreams(t *testing.T) {
	aead, err := bareAEAD()
	if err != nil {
		t.Fatal(err)
	}
	serve := func(h http.Handler, body []byte) []byte {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodPost, encryptPath, bytes.NewReader(body))
		r.Header.Set("Content-Type", streamType)
		byType(http.NotFoundHandler(), h).ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			t.Fatalf("status %d", w.Code)
		}
		return w.Body.Bytes()
	}
	for _, size := range []int{0, 1, pieceBytes - 1, pieceBytes, pieceBytes + 1, 3*pieceBytes + 5} {
		sealed := serve(sealStream(aead), plaintext(size))
		count := (size + pieceBytes - 1) / pieceBytes
		if len(sealed) != size+count*bareExpands {
			t.Errorf("%d bytes: %d when sealed in %d pieces", size, len(sealed), count)
		}
		if opened := serve(openStream(aead), sealed); !bytes.Equal(opened, plaintext(size)) {
			t.Errorf("%d bytes: not what was sealed", size)
		}
	}
	defer func() {
		if v := recover(); v != http.ErrAbortHandler { //nolint:errorlint // a value of panic
			t.Errorf("a forged stream ends with %v", v)
		}
	}()
	serve(openStream(aead), make([]byte, 100))
	t.Error("a forged stream was opened")
}

// TestSealLean checks that sealLean and sealJSON return equivalent responses.
func TestSealLean(t *testing.T) {
	aead, err := bareAEAD()
	if err != nil {
		t.Fatal(err)
	}
	l := encryptLoadAt(t, &server{}, leanPath, 3000)
	_, request, _ := bytes.Cut(l.request, []byte("\r\n\r\n"))
	var answers []wire.EncryptResponse
	for _, h := range []http.Handler{sealJSON(aead), sealLean(aead)} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, leanPath, bytes.NewReader(request)))
		var answer wire.EncryptResponse
		if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil {
			t.Fatalf("status %d: %v", w.Code, err)
		}
		if answer.Ciphertext, err = aead.Open(nil, nil, answer.Ciphertext, nil); err != nil || !bytes.Equal(answer.Ciphertext, plaintext(3000)) {
			t.Errorf("%d bytes were sealed, %v", len(answer.Ciphertext), err)
		}
		answers = append(answers, answer)
	}
	if !reflect.DeepEqual(answers[0], answers[1]) {
		t.Errorf("got %+v and %+v, want equal responses", answers[0], answers[1])
	}
}

// TestStreamAnswers checks how the stream client handles valid and invalid responses.
func TestStreamAnswers(t *testing.T) {
	const chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTrailer: X-Stream-Status\r\n\r\n"
	tests := []struct {
		name, answer string
		cause        error
		wantErr      string // for an error without a sentinel
	}{
		{name: "good", answer: chunked + "3\r\nabc\r\n2\r\nde\r\n0\r\nX-Stream-Status: complete\r\n\r\n"},
		{name: "no trailer", answer: chunked + "5\r\nabcde\r\n0\r\n\r\n", wantErr: `status ""`},
		{name: "other trailer", answer: chunked + "5\r\nabcde\r\n0\r\nX-Stream-Status: cut\r\n\r\n", wantErr: `status "cut"`},
		{name: "short", answer: chunked + "4\r\nabcd\r\n0\r\nX-Stream-Status: complete\r\n\r\n", wantErr: "response has 4 bytes"},
		{name: "long", answer: chunked + "7\r\nabcdefg\r\n0\r\nX-Stream-Status: complete\r\n\r\n", wantErr: "response has 7 bytes"},
		{name: "cut", answer: chunked + "5\r\nabc", cause: io.ErrUnexpectedEOF},
		{name: "refused", answer: "HTTP/1.1 403 No\r\nContent-Length: 4\r\n\r\nnope", wantErr: "status 403: nope"},
		{name: "nothing", cause: io.ErrUnexpectedEOF},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			near, far := net.Pipe()
			go func() {
				_, _ = io.WriteString(far, tt.answer)
				_ = far.Close()
			}()
			var got bytes.Buffer
			l := &streamLoad{least: 5, most: 6, told: true}
			err := l.receive(newConn(near), &got)
			if tt.cause != nil && !errors.Is(err, tt.cause) {
				t.Errorf("got %v, want %v", err, tt.cause)
			}
			if tt.cause == nil && tt.wantErr == "" && (err != nil || got.String() != "abcde") {
				t.Errorf("got %q, %v, want %q", got.String(), err, "abcde")
			}
			if tt.wantErr != "" && (err == nil || !strings.Contains(err.Error(), tt.wantErr)) {
				t.Errorf("got %v, want %q", err, tt.wantErr)
			}
		})
	}
}

// TestStreamIsRefused checks that the sender stops if the server rejects a stream without reading it or closing the
// connection.
func TestStreamIsRefused(t *testing.T) {
	done := make(chan struct{})
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = c.Close() }()
		_, _ = io.WriteString(c, "HTTP/1.1 403 No\r\nContent-Length: 7\r\n\r\nnot you")
		<-done
	}))
	defer server.Close()
	defer close(done)
	begin := time.Now()
	l := &streamLoad{server: serverOf(server), path: encryptPath, size: 1 << 30, most: math.MaxInt64}
	if err := l.move(t.Context(), io.Discard); err == nil || err.Error() != "status 403: not you" {
		t.Errorf("got %v, want %q", err, "status 403: not you")
	}
	if took := time.Since(begin); took >= streamLimit {
		t.Errorf("the stream ran until its timeout, for %v", took)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.move(ctx, io.Discard); err == nil {
		t.Error("a canceled stream succeeded")
	}
}

func serverOf(s *httptest.Server) *server {
	config := s.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	config.ServerName = "example.com"
	return &server{name: "test", address: s.Listener.Addr().String(), tls: config, token: "app", owner: "owner"}
}

// TestSignLoads uses a fake daemon to check that signLoad creates the key as the owner and signs as the application.
func TestSignLoads(t *testing.T) {
	var made wire.CreateKeyRequest
	mux := http.NewServeMux()
	mux.HandleFunc("POST /api/v1/keys", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer owner" {
			http.Error(w, "no", http.StatusForbidden)
			return
		}
		if err := json.NewDecoder(r.Body).Decode(&made); err != nil {
			t.Error(err)
		}
		w.Header().Set("Content-Type", jsonType)
		_ = json.NewEncoder(w).Encode(wire.Key{Name: made.Name})
	})
	mux.HandleFunc("POST "+signPath, func(w http.ResponseWriter, r *http.Request) {
		var in wire.SignRequest
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil || in.Key != made.Name || r.Header.Get("Authorization") != "Bearer app" {
			t.Errorf("got %+v, %v, want a request for key %s with the application's token", in, err, made.Name)
		}
		_ = json.NewEncoder(w).Encode(wire.SignResponse{Signature: make([]byte, 64), Algorithm: made.Algorithm})
	})
	server := httptest.NewUnstartedServer(mux)
	server.StartTLS()
	defer server.Close()

	s := serverOf(server)
	l := signLoad(t, s, "Ed25519", "host", plaintext(9), 64)
	if made.Name != "bench-host-ed25519" || made.Protection != "host" || made.Context != benchContext || made.Purpose != "sign" {
		t.Errorf("made %+v", made)
	}
	c, err := dial(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	body, err := c.do(l.request)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.check(body); err != nil {
		t.Error(err)
	}
}

// TestChecks checks that the loads reject incorrect responses.
func TestChecks(t *testing.T) {
	encode := func(v any) []byte {
		body, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return body
	}
	batch := func(items, succeeded, size int) []byte {
		answer := wire.BatchEncryptResponse{Succeeded: succeeded}
		for range items {
			answer.Results = append(answer.Results, wire.BatchEncryptResult{Ciphertext: make([]byte, size)})
		}
		return encode(answer)
	}
	hash, batches := hashLoad(t, &server{}, []byte("abc")), batchLoad(t, &server{}, 32)
	abc := []byte("\xba\x78\x16\xbf\x8f\x01\xcf\xea\x41\x41\x40\xde\x5d\xae\x22\x23\xb0\x03\x61\xa3\x96\x17\x7a\x9c\xb4\x10\xff\x61\xf2\x00\x15\xad")
	for name, tt := range map[string]struct {
		err  error
		good bool
	}{
		"batch":                   {batches.check(batch(100, 100, 60)), true},
		"batch with a failure":    {batches.check(batch(100, 99, 60)), false},
		"batch with an item less": {batches.check(batch(99, 100, 60)), false},
		"batch of short frames":   {batches.check(batch(100, 100, 59)), false},
		"batch that is not JSON":  {batches.check([]byte("{")), false},
		"signature":               {checkSignature(wire.SignResponse{Signature: make([]byte, 64), Algorithm: "Ed25519"}, "Ed25519", 64), true},
		"short signature":         {checkSignature(wire.SignResponse{Signature: make([]byte, 63), Algorithm: "Ed25519"}, "Ed25519", 64), false},
		"other algorithm":         {checkSignature(wire.SignResponse{Signature: make([]byte, 64), Algorithm: "Ed448"}, "Ed25519", 64), false},
		"digest":                  {hash.check(encode(wire.HashResponse{Digest: abc})), true},
		"other digest":            {hash.check(encode(wire.HashResponse{Digest: abc[1:]})), false},
		"digest that is not JSON": {hash.check(nil), false},
	} {
		if (tt.err == nil) != tt.good {
			t.Errorf("%s: got %v, want success = %v", name, tt.err, tt.good)
		}
	}
}

func TestBatchRequest(t *testing.T) {
	l := batchLoad(t, &server{address: "a:1", token: "x"}, 32)
	_, body, _ := bytes.Cut(l.request, []byte("\r\n\r\n"))
	var in wire.BatchEncryptRequest
	if err := json.Unmarshal(body, &in); err != nil || len(in.Items) != batchItems || len(in.Items[99].Plaintext) != 32 || in.Context != benchContext {
		t.Errorf("got %d items, %v", len(in.Items), err)
	}
	if !bytes.HasPrefix(l.request, []byte("POST /api/v1/crypto/batch/encrypt HTTP/1.1\r\n")) {
		t.Errorf("got %.80q, want a POST to /api/v1/crypto/batch/encrypt", l.request)
	}
}

// TestLibraries checks that each baseline signing library works as an in-process load, and that such a load stops on an
// error or cancellation.
func TestLibraries(t *testing.T) {
	for _, library := range libraries {
		sign, err := library.signer()
		if err != nil {
			t.Fatal(err)
		}
		for took, done := 20*time.Millisecond, 0; done < 3; took *= 2 { // a busy host needs more time
			s, err := (&load{work: func() error { return sign([]byte("message")) }}).run(t.Context(), 3, took)
			if done = len(s.latencies); err != nil || s.elapsed < took {
				t.Fatalf("%s: %d times in %v, %v", library.algorithm, done, s.elapsed, err)
			}
		}
	}
	broken := errors.New("broken")
	if _, err := (&load{work: func() error { return broken }}).run(t.Context(), 2, 24*time.Hour); !errors.Is(err, broken) { // returns immediately
		t.Errorf("got %v, want %v", err, broken)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := (&load{work: func() error { return nil }}).run(ctx, 2, time.Minute); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}
