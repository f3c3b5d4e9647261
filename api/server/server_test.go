package server_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api"
	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
)

const (
	encryptPath = "/api/v1/crypto/encrypt"
	decryptPath = "/api/v1/crypto/decrypt"
	refreshPath = "/api/v1/auth/refresh"
)

func TestEncryptDecrypt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, http2 := range []bool{false, true} {
		for _, size := range []int{0, 1, 32, 1000, 100_000, 1 << 20} {
			t.Run(fmt.Sprintf("http2 %v, %d bytes", http2, size), func(t *testing.T) {
				client := f.newClient(t, http2)
				plaintext := strings.Repeat("x", size)
				a := send(t, client, f.request(t, "POST", encryptPath,
					`{"plaintext":"`+b64(plaintext)+`","context":"user-pii","associated_data":"`+b64("row 7")+`"}`))
				if a.StatusCode != http.StatusOK || (a.ProtoMajor == 2) != http2 {
					t.Fatalf("got %s %s: %s, want 200 (HTTP/2: %v)", a.Proto, a.Status, a.body, http2)
				}
				var e wire.EncryptResponse
				if err := json.Unmarshal(a.body, &e); err != nil {
					t.Fatal(err)
				}
				want, err := json.Marshal(e)
				if err != nil || !bytes.Equal(a.body, want) {
					t.Errorf("the answer is not what wire encodes to: %s", want)
				}
				body, err := json.Marshal(wire.DecryptRequest{Ciphertext: e.Ciphertext, Context: "user-pii", AssociatedData: []byte("row 7")})
				if err != nil {
					t.Fatal(err)
				}
				a = send(t, client, f.request(t, "POST", decryptPath, string(body)))
				var d wire.DecryptResponse
				if err := json.Unmarshal(a.body, &d); err != nil {
					t.Fatal(err)
				}
				if string(d.Plaintext) != plaintext || d.KeyID != f.keyID || d.Rewrap {
					t.Errorf("decrypted %d bytes with %s, rewrap %v", len(d.Plaintext), d.KeyID, d.Rewrap)
				}
				if want, err := json.Marshal(d); err != nil || !bytes.Equal(a.body, want) {
					t.Errorf("the answer is not what wire encodes to: %s", want)
				}
			})
		}
	}
}

// TestPlainCurl covers the media types sent by `curl -d` without an explicit Content-Type.
func TestPlainCurl(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, mediaType := range []string{"", "application/x-www-form-urlencoded", "application/json; charset=UTF-8"} {
		a := f.do(t, "POST", encryptPath, `{"plaintext":"aGVsbG8=","context":"user-pii"}`, func(r *http.Request) {
			r.Header.Del("Content-Type")
			if mediaType != "" {
				r.Header.Set("Content-Type", mediaType)
			}
		})
		if a.StatusCode != http.StatusOK {
			t.Errorf("media type %q: %s", mediaType, a.body)
		}
	}
}

func TestRefresh(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first := f.refreshToken()
	anonymous := func(r *http.Request) { r.Header.Del("Authorization") }
	a := f.do(t, "POST", refreshPath, `{"refresh_token":"`+first+`"}`, anonymous)
	var got wire.RefreshResponse
	if err := json.Unmarshal(a.body, &got); err != nil || a.StatusCode != http.StatusOK {
		t.Fatalf("got %s: %s, want 200 with a JSON body", a.Status, a.body)
	}
	a = f.do(t, "POST", encryptPath, `{"plaintext":"","context":"user-pii"}`, func(r *http.Request) {
		r.Header.Set("Authorization", "bearer "+got.AccessToken)
	})
	if a.StatusCode != http.StatusOK {
		t.Errorf("the new access token: %s", a.body)
	}
	// A token may be presented again until its successor is used, in case the response was lost.
	a = f.do(t, "POST", refreshPath, `{"refresh_token":"`+got.RefreshToken+`"}`, anonymous)
	got = decodeResponse[wire.RefreshResponse](t, a, http.StatusOK)
	a = f.do(t, "POST", refreshPath, `{"refresh_token":"`+first+`"}`, anonymous)
	if a.StatusCode != http.StatusUnauthorized {
		t.Errorf("the used refresh token: %s", a.Status)
	}
	a = f.do(t, "POST", refreshPath, `{"refresh_token":"`+got.RefreshToken+`"}`, anonymous)
	if a.StatusCode != http.StatusUnauthorized {
		t.Errorf("the newest token of a revoked family: %s", a.Status)
	}
}

func TestHealth(t *testing.T) {
	t.Parallel()
	var notReady error
	state := wire.State{State: "degraded", Version: "1.0.0", Node: "node-1", Cluster: "c", Reasons: []wire.Reason{
		{Code: "hsm-unavailable", Detail: "the token does not answer", NextStep: "check the HSM"},
	}}
	f := newFixture(t, func(c *server.Config) {
		c.Ready = func() error { return notReady }
		c.State = func() wire.State { return state }
	})
	anonymous := func(r *http.Request) { r.Header.Del("Authorization") }
	get := func(path string) response { return f.do(t, "GET", path, "", anonymous) }
	if a := get("/health/live"); string(a.body) != `{"status":"ok"}` {
		t.Errorf("live: %s", a.body)
	}
	if a := get("/health/ready"); a.StatusCode != http.StatusOK || string(a.body) != `{"status":"ok"}` {
		t.Errorf("ready: %s %s", a.Status, a.body)
	}
	notReady = errors.New("sealed")
	if a := get("/health/ready"); a.StatusCode != http.StatusServiceUnavailable || string(a.body) != `{"status":"unavailable"}` {
		t.Errorf("not ready: %s %s", a.Status, a.body)
	}
	notReady = fault.New(fault.StaleReplica, "test", "the others are away")
	want := `{"status":"unavailable","reason":"the others are away"}`
	if a := get("/health/ready"); a.StatusCode != http.StatusServiceUnavailable || string(a.body) != want {
		t.Errorf("not ready for a reason: %s %s", a.Status, a.body)
	}
	var got wire.State
	if a := get("/health/state"); json.Unmarshal(a.body, &got) != nil || !reflect.DeepEqual(got, state) {
		t.Errorf("state: %s", a.body)
	}
	if a := get("/openapi.yaml"); !bytes.Equal(a.body, api.Document) || a.Header.Get("Content-Type") != "application/yaml" {
		t.Errorf("openapi.yaml: %d bytes of %s", len(a.body), a.Header.Get("Content-Type"))
	}
	if n := len(f.Audit.Records()); n != 0 {
		t.Errorf("%d audit records for health probes", n)
	}
}

// TestHead checks that HEAD, which load balancers use, behaves like GET without the body (RFC 9110 section 9.3.2).
func TestHead(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, path := range []string{"/health/live", "/health/ready", "/health/state", "/openapi.yaml", "/api/v1/contexts", "/api/v1/auth/providers", "/nothing"} {
		get, head := f.do(t, "GET", path, ""), f.do(t, "HEAD", path, "")
		if head.StatusCode != get.StatusCode || head.ContentLength != get.ContentLength || len(head.body) != 0 {
			t.Errorf("%s: GET %s with %d bytes, HEAD %s with %d", path, get.Status, get.ContentLength, head.Status, head.ContentLength)
		}
	}
	if a := f.do(t, "HEAD", "/api/v1/crypto/encrypt", ""); a.StatusCode != http.StatusMethodNotAllowed || a.Header.Get("Allow") != "POST" {
		t.Errorf("where there is no GET: %s, Allow %q", a.Status, a.Header.Get("Allow"))
	}
}

func TestHeaders(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, path := range []string{"/health/live", "/openapi.yaml", "/api/v1/contexts", "/nothing"} {
		a := f.do(t, "GET", path, "")
		if a.Header.Get("X-Content-Type-Options") != "nosniff" || a.Header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: got %v, want nosniff and no-store", path, a.Header)
		}
		if a.ContentLength != int64(len(a.body)) {
			t.Errorf("%s: Content-Length %d for %d bytes", path, a.ContentLength, len(a.body))
		}
	}
	a := f.do(t, "GET", "/api/v1/contexts", "")
	want := f.Audit.Last(t).Receipt.String()
	if got := a.Header.Get("Audit-Receipt"); got != want {
		t.Errorf("Audit-Receipt is %q, want %q", got, want)
	}
}

func TestRequestID(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for name, c := range map[string]struct {
		given []string
		kept  bool
	}{
		"good":           {[]string{"a.B_9-z"}, true},
		"longest":        {[]string{strings.Repeat("a", 64)}, true},
		"absent":         {nil, false},
		"empty":          {[]string{""}, false},
		"too long":       {[]string{strings.Repeat("a", 65)}, false},
		"quote":          {[]string{`a"b`}, false},
		"space":          {[]string{"a b"}, false},
		"letters beyond": {[]string{"é"}, false},
		"two":            {[]string{"a", "b"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := f.do(t, "POST", encryptPath, `{}`, func(r *http.Request) { r.Header["X-Request-Id"] = c.given })
			id := a.Header.Get("X-Request-ID")
			if kept := c.given != nil && id == c.given[0]; kept != c.kept {
				t.Errorf("the id is %q", id)
			}
			if p := a.problem(t); p.RequestID != id || p.Instance != "urn:cryptoserve:request:"+id {
				t.Errorf("the problem names %q and %q", p.RequestID, p.Instance)
			}
			if r := f.Audit.Last(t); r.RequestID != id || r.Source != "127.0.0.1" {
				t.Errorf("the audit record names %q from %q", r.RequestID, r.Source)
			}
		})
	}
	first, second := f.do(t, "GET", "/health/live", ""), f.do(t, "GET", "/health/live", "")
	if first.Header.Get("X-Request-ID") == second.Header.Get("X-Request-ID") {
		t.Error("two requests have one id")
	}
}

// TestSourceIsThePeer checks that forwarding headers cannot spoof the audited source address.
func TestSourceIsThePeer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.do(t, "POST", encryptPath, `{"plaintext":"","context":"user-pii"}`, func(r *http.Request) {
		r.Header.Set("X-Forwarded-For", "203.0.113.9")
		r.Header.Set("Forwarded", "for=203.0.113.9")
		r.Header.Set("X-Real-IP", "203.0.113.9")
	})
	if got := f.Audit.Last(t).Source; got != "127.0.0.1" {
		t.Errorf("the source is %q", got)
	}
}

// TestSourceBehindProxies checks that the source address comes from a trusted proxy and that entries supplied by the
// client are ignored.
func TestSourceBehindProxies(t *testing.T) {
	t.Parallel()
	_, loopback, err := net.ParseCIDR("127.0.0.0/8")
	if err != nil {
		t.Fatal(err)
	}
	_, inside, err := net.ParseCIDR("10.1.0.0/16")
	if err != nil {
		t.Fatal(err)
	}
	f := newFixture(t, func(c *server.Config) { c.Proxies = []net.IPNet{*loopback, *inside} })
	for name, c := range map[string]struct {
		header []string
		want   string
	}{
		"a client":                 {[]string{"203.0.113.9"}, "203.0.113.9"},
		"a client who claims more": {[]string{"198.51.100.1, 203.0.113.9"}, "203.0.113.9"},
		"two headers":              {[]string{"198.51.100.1", "203.0.113.9"}, "203.0.113.9"},
		"two proxies":              {[]string{"198.51.100.1, 203.0.113.9, 10.1.2.3"}, "203.0.113.9"},
		"IPv6":                     {[]string{"2001:db8::1"}, "2001:db8::1"},
		"no header":                {nil, "127.0.0.1"},
		"no address":               {[]string{"203.0.113.9, unknown"}, "127.0.0.1"},
		"the proxy itself":         {[]string{"10.1.2.3"}, "127.0.0.1"},
	} {
		f.do(t, "POST", encryptPath, `{"plaintext":"","context":"user-pii"}`, func(r *http.Request) { r.Header[http.CanonicalHeaderKey("X-Forwarded-For")] = c.header })
		if got := f.Audit.Last(t).Source; got != c.want {
			t.Errorf("%s: the source is %q", name, got)
		}
	}
	f = newFixture(t, func(c *server.Config) { c.Proxies = []net.IPNet{*inside} })
	f.do(t, "POST", encryptPath, `{"plaintext":"","context":"user-pii"}`, func(r *http.Request) { r.Header.Set("X-Forwarded-For", "203.0.113.9") })
	if got := f.Audit.Last(t).Source; got != "127.0.0.1" {
		t.Errorf("from somebody who is no proxy: %q", got)
	}
}

// TestOutageDoesNotFloodTheLog checks that many requests to a node without a lease produce only a few log lines.
func TestOutageDoesNotFloodTheLog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.State.SetStale(true)
	start := time.Now()
	for range 50 {
		a := f.do(t, "POST", encryptPath, `{"plaintext":"","context":"user-pii"}`)
		if a.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("got %s: %s, want 503", a.Status, a.body)
		}
	}
	lines := strings.Count(f.log.String(), "request rejected")
	if most := 10 + 1 + int(time.Since(start)/time.Second); lines < 1 || lines > most {
		t.Errorf("%d lines for 50 refusals, want 1 to %d", lines, most)
	}
}

func TestPanicReturnsProblem(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for name, v := range map[string]any{"value": "s3cret plaintext", "runtime error": nil} {
		t.Run(name, func(t *testing.T) {
			f.panicOnce(func() {
				if v != nil {
					panic(v)
				}
				_ = []byte(name)[1<<20] // deliberate out-of-range panic
			})
			a := f.do(t, "POST", encryptPath, `{"plaintext":"`+b64("s3cret")+`","context":"user-pii"}`)
			p := a.problem(t)
			if a.StatusCode != http.StatusInternalServerError || p.Code != "internal" {
				t.Fatalf("got %s: %s, want 500 internal", a.Status, a.body)
			}
			if r := f.Audit.Last(t); r.Action != string(rbac.Encrypt) || r.Code != "internal" ||
				r.Subject != f.app.ID {
				t.Errorf("recorded %+v", r)
			}
			log := f.log.String()
			if !strings.Contains(log, p.RequestID) || !strings.Contains(log, "fixture_test.go") {
				t.Errorf("the log names no request id or no stack: %s", log)
			}
			if strings.Contains(log, "s3cret") || strings.Contains(log, b64("s3cret")) {
				t.Errorf("the log holds payload: %s", log)
			}
			if a := f.do(t, "POST", encryptPath, `{"plaintext":"","context":"user-pii"}`); a.StatusCode != http.StatusOK {
				t.Errorf("the next request: %s", a.Status)
			}
		})
	}
}

func TestNewRejectsBadConfig(t *testing.T) {
	t.Parallel()
	f := newUnstartedFixture(t)
	good := func() server.Config {
		c := f.config
		c.TLS = c.TLS.Clone()
		return c
	}
	if _, err := server.New(good()); err != nil {
		t.Fatal(err)
	}
	for name, edit := range map[string]func(*server.Config){
		"no engine":        func(c *server.Config) { c.Engine = nil },
		"no auth":          func(c *server.Config) { c.Auth = nil },
		"no tokens":        func(c *server.Config) { c.Tokens = nil },
		"no state":         func(c *server.Config) { c.State = nil },
		"no ready":         func(c *server.Config) { c.Ready = nil },
		"no log":           func(c *server.Config) { c.Log = nil },
		"no TLS":           func(c *server.Config) { c.TLS = nil },
		"any TLS":          func(c *server.Config) { c.TLS.MinVersion = 0 },
		"negative size":    func(c *server.Config) { c.Limits.BodyBytes = -1 },
		"no streams":       func(c *server.Config) { c.Limits.Streams = -1 },
		"no connections":   func(c *server.Config) { c.Limits.Connections = -1 },
		"a body above all": func(c *server.Config) { c.Limits.RequestMemory = 16 << 20 },
	} {
		t.Run(name, func(t *testing.T) {
			c := good()
			edit(&c)
			if _, err := server.New(c); err == nil {
				t.Error("accepted")
			}
		})
	}
}

func TestEachFaultKind(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	want := map[fault.Kind]int{
		fault.Malformed: 400, fault.Unauthenticated: 401, fault.Forbidden: 403, fault.NotFound: 404, fault.Conflict: 409,
		fault.KeyState: 409, fault.AlgorithmDisallowed: 403, fault.AlgorithmNotApproved: 403, fault.DecryptFailed: 400,
		fault.ContextMismatch: 400, fault.TooLarge: 413, fault.RateLimited: 429, fault.NotLeader: 503, fault.HSMUnavailable: 503,
		fault.AuditUnavailable: 503, fault.LedgerUnavailable: 503, fault.Unavailable: 503, fault.Internal: 500,
		fault.StaleReplica: 503,
	}
	const disablePath = piiPath + "/disable"
	disable, ok := loadDocument(t).Find("POST", disablePath)
	if !ok {
		t.Fatal("the operation is not in the document")
	}
	hidden := map[fault.Kind]bool{fault.Unauthenticated: true, fault.DecryptFailed: true, fault.Internal: true}
	for _, kind := range fault.Kinds() {
		t.Run(kind.Code(), func(t *testing.T) {
			f.State.FailWrites(fmt.Errorf("outer: %w", fault.Wrap(kind, "op", "the detail", errors.New("the cause"))))
			client := f.client
			if !slices.Contains(disable.Statuses, want[kind]) {
				client = f.rawClient(t, false)
			}
			before := f.rejected()
			a := send(t, client, f.request(t, "POST", disablePath, ""))
			if want[kind] == 0 || a.StatusCode != want[kind] {
				t.Fatalf("status %d, want %d", a.StatusCode, want[kind])
			}
			p := a.problem(t)
			if p.Code != kind.Code() || p.Type != "urn:cryptoserve:problem:"+kind.Code() || p.Title == "" {
				t.Errorf("the problem is %s", a.body)
			}
			if p.Retryable != kind.Retryable() || p.State != "operational" {
				t.Errorf("retryable %v in state %q", p.Retryable, p.State)
			}
			if (p.Detail == "the detail") == hidden[kind] || p.Detail == "" {
				t.Errorf("the detail is %q", p.Detail)
			}
			if bytes.Contains(a.body, []byte("cause")) {
				t.Errorf("the cause left the node: %s", a.body)
			}
			wantRetry := a.StatusCode == 429 || a.StatusCode == 503
			if got := a.Header.Get("Retry-After") != ""; got != wantRetry {
				t.Errorf("Retry-After present: %v", got)
			}
			logged := strings.Contains(f.log.String(), p.RequestID)
			if logged != (a.StatusCode >= 500) {
				t.Errorf("logged: %v", logged)
			}
			if n := f.rejected() - before; n != 1 {
				t.Errorf("the failure has %d audit records", n)
			}
		})
	}
	for name, err := range map[string]error{"no kind": errors.New("secret cause"), "unknown kind": &fault.Error{Detail: "secret"}} {
		t.Run(name, func(t *testing.T) {
			f.State.FailWrites(err)
			a := f.do(t, "POST", disablePath, "")
			if a.StatusCode != 500 || bytes.Contains(a.body, []byte("secret")) {
				t.Errorf("got %s: %s, want 500 without the secret", a.Status, a.body)
			}
		})
	}
}

// TestDecryptFailuresLookAlike compares whole bodies: only the request id may differ (invariant 9).
func TestDecryptFailuresLookAlike(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	frame := f.encrypt("hello", "")
	var first []byte
	for cause, ciphertext := range map[string]string{
		"tag":   frame[:len(frame)-1] + string([]byte{frame[len(frame)-1] ^ 1}),
		"key":   strings.Replace(frame, f.keyID, "key_user-pii_0123456789abcdef", 1),
		"frame": "abc",
	} {
		a := f.do(t, "POST", decryptPath, `{"ciphertext":"`+b64(ciphertext)+`","context":"user-pii"}`,
			withRequestID("same"))
		if got := f.Audit.Last(t).Cause; got != cause || a.problem(t).Code != "decrypt-failed" {
			t.Errorf("the cause is %q, want %q: %s", got, cause, a.body)
		}
		if first == nil {
			first = a.body
		}
		if !bytes.Equal(a.body, first) {
			t.Errorf("%s differs from %s", a.body, first)
		}
	}
}

// encrypt returns a ciphertext that the engine created directly.
func (f *fixture) encrypt(plaintext, associatedData string) string {
	f.tb.Helper()
	result, err := f.Engine.Encryption.Encrypt(f.tb.Context(), f.appCall(), &encryption.EncryptRequest{
		Context: "user-pii", Plaintext: []byte(plaintext), AssociatedData: []byte(associatedData),
	})
	f.Check(err)
	return string(result.Ciphertext)
}

// TestFenceHeader checks that only writes that waited for a revocation to reach all nodes report the wait.
func TestFenceHeader(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	initial := f.State.Snapshot()
	disable := func() response {
		f.State.Rollback(initial)
		return f.do(t, "POST", piiPath+"/disable", "")
	}
	for want, d := range map[string]time.Duration{"": 0, "2431": 2431 * time.Microsecond, "1": time.Nanosecond} {
		f.State.SetFenceWait(d)
		if a := disable(); a.StatusCode != http.StatusOK || a.Header.Get("Fence-Microseconds") != want {
			t.Errorf("%v: got %s, %q, want 200 with Fence-Microseconds %q",
				d, a.Status, a.Header.Get("Fence-Microseconds"), want)
		}
	}
	f.State.FailWrites(fault.New(fault.LedgerUnavailable, "test", "who knows"))
	f.State.SetFenceWait(time.Second)
	if a := disable(); a.StatusCode != http.StatusServiceUnavailable || a.Header.Get("Fence-Microseconds") != "" {
		t.Errorf("a change that failed: %s, %q", a.Status, a.Header.Get("Fence-Microseconds"))
	}
}
