package server_test

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/tools/dev/testenv"
)

// paddedEncrypt returns a valid encrypt body padded to size bytes.
func paddedEncrypt(size int) string {
	return validEncryptBody + strings.Repeat(" ", size-len(validEncryptBody))
}

// TestRequestsShareTheMemory blocks a request that holds a subject's whole memory quota. Another large request from
// that subject is rejected before its body is sent, while other subjects are served.
func TestRequestsShareTheMemory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const all, large = 4 << 20, 1 << 20
	f := newFixture(t, func(c *server.Config) { c.Limits.CryptoBodyBytes, c.Limits.RequestMemory = 3<<20, all })
	entered, release := make(chan struct{}), make(chan struct{})
	f.onRequest("held", func() {
		close(entered)
		<-release
	})
	other := f.asNewTenant("blog")
	held, answered := f.request(t, "POST", encryptPath, paddedEncrypt(2<<20), withRequestID("held")), make(chan int, 1)
	go func() {
		resp, err := f.client.Do(held)
		if err != nil {
			t.Error(err)
			answered <- 0
			return
		}
		resp.Body.Close()
		answered <- resp.StatusCode
	}()
	<-entered

	unannounced := func(r *http.Request) { r.Body, r.ContentLength = io.NopCloser(r.Body), -1 }
	for name, edit := range map[string]func(*http.Request){"announced": func(*http.Request) {}, "unannounced": unannounced} {
		before := f.performed()
		a := send(t, f.client, f.request(t, "POST", encryptPath, paddedEncrypt(large), edit))
		p := a.problem(t)
		if a.StatusCode != http.StatusTooManyRequests || !p.Retryable || a.Header.Get("Retry-After") == "" ||
			!strings.Contains(p.Detail, "request memory") {
			t.Errorf("%s: got %s: %s, want a retryable 429 for request memory with Retry-After", name, a.Status, a.body)
		}
		if f.performed() != before || f.Audit.Last(t).Code != "rate-limited" {
			t.Errorf("%s: not recorded as refused", name)
		}
	}
	if a := send(t, f.client, f.request(t, "POST", encryptPath, paddedEncrypt(large), other)); a.StatusCode != http.StatusOK {
		t.Errorf("a large request of another subject: %s: %s", a.Status, a.body)
	}
	close(release)
	if status := <-answered; status != http.StatusOK {
		t.Errorf("the large request: %d", status)
	}

	// Memory must be released however a request ends; each of these needs most of the total. They share one connection,
	// so each starts only after the server has finished the previous one.
	client, most := f.newClient(t, false), 3<<20
	for _, c := range []struct {
		id     string
		edit   func(*http.Request)
		status int
	}{
		{"good", func(*http.Request) {}, http.StatusOK},
		{"refused", func(r *http.Request) { r.Body = io.NopCloser(strings.NewReader(strings.Repeat(" ", most))) }, http.StatusBadRequest},
		{"unannounced", unannounced, http.StatusOK},
		{"panics", func(*http.Request) { f.panicOnce(func() { panic("test") }) }, http.StatusInternalServerError},
		{"good after all", func(*http.Request) {}, http.StatusOK},
	} {
		a := send(t, client, f.request(t, "POST", encryptPath, paddedEncrypt(most), c.edit))
		if a.StatusCode != c.status {
			t.Errorf("%s: got %s, want %d", c.id, a.Status, c.status)
		}
	}
}

// TestStalledBodyIsEvicted fills the memory quota of one address with stalled, unauthenticated bodies. A later sign-in
// from that address must still be served.
func TestStalledBodyIsEvicted(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := newFixture(t, func(c *server.Config) { c.Limits.CryptoBodyBytes, c.Limits.RequestMemory = 1<<20, 2<<20 })
	const login = "/api/v1/auth/login"
	client := f.newClient(t, true)
	statuses := make(chan int, 64)
	for range cap(statuses) {
		r, w := io.Pipe()
		t.Cleanup(func() { _ = w.Close() })
		go func() { _, _ = w.Write([]byte(`{"username":`)) }()
		go func() {
			resp, err := client.Do(f.request(t, "POST", login, "", func(q *http.Request) { q.Body, q.ContentLength = r, 60_000 }))
			if err != nil {
				statuses <- 0
				return
			}
			resp.Body.Close()
			statuses <- resp.StatusCode
		}()
	}
	// On a busy host, the first bodies may stall long enough to be evicted in favor of the last one.
	if status := <-statuses; status != http.StatusTooManyRequests && status != http.StatusServiceUnavailable {
		t.Errorf("more bodies than there is room for: %d", status)
	}
	waitFor(t, "a sign-in", func() bool {
		return f.do(t, "POST", login, loginBody).StatusCode != http.StatusTooManyRequests
	})
}

func (f *fixture) dial(t *testing.T) *tls.Conn {
	t.Helper()
	raw, err := f.connect(t.Context(), "tcp", f.address)
	if err != nil {
		t.Fatal(err)
	}
	c := tls.Client(raw, &tls.Config{RootCAs: f.roots, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// probeLive sends a liveness request over c and reads the response.
func probeLive(c *tls.Conn) error {
	if _, err := c.Write([]byte("GET /health/live HTTP/1.1\r\nHost: x\r\n\r\n")); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return errors.Join(err, resp.Body.Close())
}

// TestLongestIdleConnectionIsEvicted exceeds the connection limit by one, from a single address.
func TestLongestIdleConnectionIsEvicted(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(t *testing.T, f *fixture) {
		ask := func(c *tls.Conn) error {
			err := probeLive(c)
			time.Sleep(time.Millisecond) // let the connection become idle on the server
			return err
		}
		var open []*tls.Conn
		for i := range 3 {
			c := f.dial(t)
			if err := ask(c); err != nil {
				t.Errorf("connection %d: %v", i, err)
			}
			open = append(open, c)
		}
		if ask(open[0]) == nil {
			t.Error("there are three connections where there is room for two")
		}
		if err := errors.Join(ask(open[1]), ask(open[2])); err != nil {
			t.Errorf("one that was not the longest idle: %v", err)
		}
	}, twoConnections)
}

// TestAuthorizationPrecedesLargeBody checks that an unauthorized caller using Expect: 100-continue is denied before
// sending the body.
func TestAuthorizationPrecedesLargeBody(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: f.roots, MinVersion: tls.VersionTLS13}, ExpectContinueTimeout: time.Hour,
	}
	t.Cleanup(transport.CloseIdleConnections)
	a := send(t, &http.Client{Transport: transport}, f.request(t, "POST", encryptPath, "", func(r *http.Request) {
		r.Header.Set("Authorization", "Bearer "+sessionToken(dave))
		r.Header.Set("Expect", "100-continue")
		r.Body, r.ContentLength = io.NopCloser(unreadableBody{t}), 10<<20
	}))
	if a.StatusCode != http.StatusForbidden {
		t.Errorf("got %s: %s, want 403", a.Status, a.body)
	}
}

func TestHeadersThatAreTooLargeGetAProblem(t *testing.T) {
	t.Parallel()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		f := newFixture(t)
		long := func(r *http.Request) { r.Header.Set("X-Long", strings.Repeat("x", 20<<10)) }
		a := send(t, f.newClient(t, http2), f.request(t, "POST", encryptPath, validEncryptBody, long))
		if a.StatusCode != http.StatusRequestHeaderFieldsTooLarge || a.problem(t).Code != "headers-too-large" {
			t.Errorf("got %s: %s, want 431 headers-too-large", a.Status, a.body)
		}
	})
}

// asNewTenant creates a tenant with the context user-pii, and returns a function that adds its application's access
// token to a request.
func (f *fixture) asNewTenant(name string) func(*http.Request) {
	f.tb.Helper()
	tenant, err := f.Engine.Tenants.CreateInitialTenant(f.tb.Context(), f.Call(), name)
	f.Check(err)
	app := f.CreateApplication(tenant.ID, name, contexts.ContextSpec{Name: "user-pii"})
	token, _, err := f.issuer.IssueAccess(f.tb.Context(), app)
	f.Check(err)
	return withToken(token)
}
