package server_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server"
)

// bothProtocolsWithFakeTime runs a test over HTTP/1.1 and HTTP/2, each in its own synctest bubble.
func bothProtocolsWithFakeTime(t *testing.T, test func(t *testing.T, f *fixture, http2 bool)) {
	t.Helper()
	bothProtocols(t, func(t *testing.T, http2 bool) {
		withFakeTime(t, func(t *testing.T, f *fixture) { test(t, f, http2) })
	})
}

// TestStalledClients checks that a stream is aborted when the client stops sending or stops reading.
func TestStalledClients(t *testing.T) {
	t.Parallel()
	bothProtocolsWithFakeTime(t, func(t *testing.T, f *fixture, http2 bool) {
		body, _ := openBody(t, zeros(2*segment))
		resp, err := f.rawClient(t, http2).Do(f.stream(t, encryptPath, body, -1))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, resp.Body); err == nil || resp.Trailer.Get("X-Stream-Status") != "" {
			t.Errorf("a client that stopped sending got a whole stream: trailer %v", resp.Trailer)
		}
		resp.Body.Close()
		if n := f.rejected(); n != 1 {
			t.Errorf("%d streams broke off", n)
		}

		resp, err = f.rawClient(t, http2).Do(f.stream(t, encryptPath, zeroReader{}, -1))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * server.DefaultLimits().StreamIdle)
		if n := f.rejected(); n != 2 {
			t.Errorf("%d streams broke off, with one that nobody read", n)
		}
		resp.Body.Close()

		// A client that stalls before the response starts receives an error response.
		a := send(t, f.newClient(t, http2), f.stream(t, decryptPath, openPipe(t), -1))
		if a.StatusCode != http.StatusBadRequest || a.problem(t).Code != "malformed-request" {
			t.Errorf("got %s: %s, want 400 malformed-request", a.Status, a.body)
		}
	})
}

// TestSlowStreamCompletes checks that a stream may outlast every timeout if each pause is shorter than the idle limit.
func TestSlowStreamCompletes(t *testing.T) {
	t.Parallel()
	bothProtocolsWithFakeTime(t, func(t *testing.T, f *fixture, http2 bool) {
		const pauses = 20
		reader, writer := io.Pipe()
		go func() {
			for range pauses {
				time.Sleep(server.DefaultLimits().StreamIdle * 5 / 6)
				if _, err := writer.Write(make([]byte, 1000)); err != nil {
					t.Error(err)
					return
				}
			}
			writer.Close()
		}()
		a := send(t, f.newClient(t, http2), f.stream(t, encryptPath, reader, -1))
		if a.StatusCode != http.StatusOK || f.decryptStream(a.body, "") != zeros(pauses*1000) ||
			a.Trailer.Get("X-Stream-Status") != "complete" {
			t.Errorf("%s with %d bytes, trailer %v", a.Status, len(a.body), a.Trailer)
		}
	})
}

// TestSlowEndOfStream checks that the read idle timeout no longer applies once the whole body has been read.
func TestSlowEndOfStream(t *testing.T) {
	t.Parallel()
	bothProtocolsWithFakeTime(t, func(t *testing.T, f *fixture, http2 bool) {
		f.onRequest("slow", func() {
			delay := server.DefaultLimits().StreamIdle * 9 / 8 // between the read and write timeouts
			time.Sleep(delay)
			// a strict context then waits for the log again, which fails if the request was canceled
			f.Clock.Advance(delay)
		})
		r := f.stream(t, encryptPath, strings.NewReader("abc"), -1, withRequestID("slow"))
		r.URL.RawQuery = "context=strict"
		a := send(t, f.newClient(t, http2), r)
		if a.StatusCode != http.StatusOK || a.Trailer.Get("X-Stream-Status") != "complete" {
			t.Errorf("%s: %q, trailer %v", a.Status, a.body, a.Trailer)
		}
	})
}

// TestStalledBody sends fewer bytes than the Content-Length declares.
func TestStalledBody(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(t *testing.T, f *fixture) {
		reader, writer := io.Pipe()
		t.Cleanup(func() { writer.Close() })
		r := f.request(t, "POST", encryptPath, "")
		r.Body, r.ContentLength = reader, 100
		go writer.Write([]byte(`{"plaintext":"`)) //nolint:errcheck // the server hangs up
		a := send(t, f.newClient(t, false), r)
		if a.StatusCode != http.StatusBadRequest || a.problem(t).Code != "malformed-request" {
			t.Errorf("got %s: %s, want 400 malformed-request", a.Status, a.body)
		}
		if f.Audit.Last(t).Code != "malformed-request" {
			t.Error("not recorded")
		}
	})
}

// TestBusyConnectionIsNotEvicted checks that an idle connection is evicted rather than an older one whose request is
// still running in the engine.
func TestBusyConnectionIsNotEvicted(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(t *testing.T, f *fixture) {
		entered, release, answered := make(chan struct{}), make(chan struct{}), make(chan int, 1)
		f.onRequest("long", func() {
			close(entered)
			<-release
		})
		go func() {
			resp, err := f.client.Do(f.request(t, "POST", encryptPath, validEncryptBody,
				func(r *http.Request) { r.Header.Set("X-Request-ID", "long") }))
			if err != nil {
				t.Error(err)
				answered <- 0
				return
			}
			resp.Body.Close()
			answered <- resp.StatusCode
		}()
		<-entered
		idle := f.dial(t)
		if err := probeLive(idle); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second) // longer than a client may stall
		if err := probeLive(f.dial(t)); err != nil {
			t.Error(err)
		}
		close(release)
		if status := <-answered; status != http.StatusOK || probeLive(idle) == nil {
			t.Errorf("the request that took long: %d; the idle connection must have made room", status)
		}
	}, twoConnections)
}

func twoConnections(c *server.Config) { c.Limits.Connections = 2 }
