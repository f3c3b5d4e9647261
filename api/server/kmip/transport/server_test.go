package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

// wantElapsed checks how far do advances the clock of the synctest bubble.
func wantElapsed(t *testing.T, want time.Duration, do func()) {
	t.Helper()
	start := time.Now()
	if do(); time.Since(start) != want {
		t.Errorf("took %v, want %v", time.Since(start), want)
	}
}

func TestMessages(t *testing.T) {
	run(t, nil, func(f *fixture) {
		var seen []byte
		f.onServe = func(request []byte) { seen = request }
		c := f.connect("db")
		c.send(slices.Concat(textMessage("one"), textMessage("two"))).want("one").want("two")
		for _, b := range textMessage("bytewise") {
			c.send([]byte{b})
		}
		c.want("bytewise")
		largest := strings.Repeat("k", maxMessageBytes-2*headerBytes)
		c.send(textMessage(largest)).want(largest)
		synctest.Wait()
		if bytes.ContainsRune(seen, 'k') || f.config.Memory.Held() != 0 {
			f.t.Errorf("the request was not zeroized, or %d bytes are still held", f.config.Memory.Held())
		}
	})
}

func TestBadMessages(t *testing.T) {
	for name, c := range map[string]struct {
		data     []byte
		want     string
		after    time.Duration
		keepOpen bool
	}{
		"not TTLV":       {data: []byte("{\"tag\": 1}"), want: "not a KMIP request"},
		"oversized":      {data: []byte(requestStart + "\xff\xff\xff\xff"), want: "exceeds 1048576 bytes", after: closeGrace},
		"stalled header": {data: []byte(requestStart), want: "within 30s", after: messageTimeout},
		"stalled body":   {data: textMessage("hello")[:20], want: "within 30s", after: messageTimeout},
		"deeply nested":  {data: nested(maxDepth + 1), want: "16 levels", keepOpen: true},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(f *fixture) {
				bad := f.connect("db").send(c.data)
				f.connect("db").wantServed()
				wantElapsed(f.t, c.after, func() { bad.want(c.want) })
				if c.keepOpen {
					bad.wantServed()
				} else {
					wantElapsed(f.t, 0, bad.wantClosed)
				}
			})
		})
	}
	run(t, nil, func(f *fixture) {
		c := f.connect("db").send(textMessage("hello")[:20])
		if err := c.CloseWrite(); err != nil {
			f.t.Fatal(err)
		}
		c.want("truncated")
		f.onServe = func([]byte) { panic("bug") }
		wantElapsed(f.t, 0, f.connect("db").send(textMessage("hello")).wantClosed)
	})
}

func TestTimeouts(t *testing.T) {
	run(t, nil, func(f *fixture) {
		wantElapsed(f.t, handshakeTimeout, func() { _, _ = io.ReadAll(f.dial(1)) })

		c := f.connect("db")
		time.Sleep(idleTimeout - time.Second)
		c.wantServed()
		wantElapsed(f.t, idleTimeout, c.wantClosed)

		f.connect("db").send(textMessage("the response is never read"))
		time.Sleep(messageTimeout)
		synctest.Wait()
		if held := f.config.Memory.Held(); held != 0 {
			f.t.Errorf("%d bytes held after the write timeout", held)
		}
	})
}

func TestUnauthenticatedClients(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.onServe = func([]byte) { f.t.Error("a stranger's message reached Serve") }
		wantElapsed(f.t, 0, func() { f.connect("stranger").send(textMessage("hello")).want("not enrolled").wantClosed() })
		wantElapsed(f.t, messageTimeout, f.connect("stranger").wantClosed)
		if synctest.Wait(); len(f.rejections) != 2 {
			f.t.Errorf("rejections: %v, want one for each connection", f.rejections)
		}

		long := certificate(f.t, "db")
		long.Certificate = slices.Repeat(long.Certificate, 2*handshakeBytes/len(long.Certificate[0]))
		for _, c := range []*tls.Certificate{{}, long} {
			f.start(c).wantClosed()
		}
		f.dial(1).Close() // a health check is not counted
		synctest.Wait()
		if got := f.Attempts(); got["certificate"] != 2 || got["handshake"] != 2 || got["ok"] != 0 {
			f.t.Errorf("attempts: %v", got)
		}
	})
}

func TestNotReady(t *testing.T) {
	run(t, nil, func(f *fixture) {
		set := func(err error) { f.locked(func() { f.notReady = err }) }
		set(fault.New(fault.Unavailable, "test", "standby"))
		wantElapsed(f.t, 0, func() { _, _ = io.ReadAll(f.dial(1)) })
		set(fault.New(fault.StaleReplica, "test", "no quorum"))
		wantElapsed(f.t, electionWait+readyInterval, func() { _, _ = io.ReadAll(f.dial(1)) })
		time.AfterFunc(time.Second, func() { set(nil) })
		f.connect("db").wantServed()
	})
}

func TestFloods(t *testing.T) {
	small := func(c *Config) {
		c.Handshakes = quota.NewPool(quota.KMIPHandshakes().WithCapacity(8))
		c.Connections = quota.NewPool(quota.KMIPConnections().WithCapacity(8))
		c.Memory = quota.NewPool(quota.RequestMemory().WithCapacity(16 << 20))
	}
	run(t, small, func(f *fixture) {
		quiet := f.connect("quiet")
		for host := range byte(40) {
			f.dial(2 + host%10)
		}
		for range 10 {
			f.connect("stranger")
			f.connect("greedy").send(textMessage(strings.Repeat("k", maxMessageBytes/2))[:100])
			time.Sleep(2 * time.Second)
		}
		synctest.Wait()
		if h, c, m := f.config.Handshakes.Held(), f.config.Connections.Held(), f.config.Memory.Held(); h > 8 || c > 4 || m > 5<<20 {
			f.t.Errorf("held: %d handshakes, %d connections, %d bytes", h, c, m)
		}
		quiet.wantServed()
		f.connect("new").wantServed()
		f.connect("greedy").wantServed()
	})
}

func TestClientOverItsLimit(t *testing.T) {
	run(t, func(c *Config) { c.Connections = quota.NewPool(quota.KMIPConnections().WithCapacity(2)) }, func(f *fixture) {
		f.onServe = func([]byte) { time.Sleep(time.Second) }
		busy := f.connect("db").send(textMessage("running"))
		second := f.connect("db")
		if held := f.config.Handshakes.Held(); held != 1 {
			f.t.Errorf("the rejected connection counts as %d handshakes", held)
		}
		second.send(textMessage("hello")).want("quota exceeded").wantClosed()
		busy.want("running").wantClosed()
	})
}

// TestPowerFailure connects 500 clients from one address with one certificate, before any of them starts its handshake.
func TestPowerFailure(t *testing.T) {
	testenv.Slow(t)
	run(t, nil, func(f *fixture) {
		shared := certificate(f.t, "hosts")
		clients := make([]client, 500)
		for i := range clients {
			clients[i] = f.start(shared)
		}
		var received, served sync.WaitGroup
		received.Add(len(clients))
		f.locked(func() { f.onServe = func([]byte) { received.Done(); received.Wait() } })
		for _, c := range clients {
			served.Go(func() {
				_, err := c.Write(textMessage("hello"))
				if got, late := c.receive(); err != nil || !bytes.Equal(got, textMessage("hello")) {
					f.t.Errorf("got %q: %v, %v, want the message echoed", got, err, late)
					received.Done()
				}
			})
		}
		served.Wait()
	})
}

func TestShutdown(t *testing.T) {
	run(t, nil, func(f *fixture) {
		idle, late, busy := f.connect("db"), f.connect("db"), f.connect("db")
		f.onServe = func([]byte) { time.Sleep(time.Second) }
		busy.send(textMessage("running"))
		go func() { _ = f.Shutdown(context.Background()) }()
		synctest.Wait()
		late.send(textMessage("in transit"))
		wantElapsed(f.t, closeGrace, idle.wantClosed)
		wantElapsed(f.t, time.Second-closeGrace, func() {
			busy.want("running").wantClosed()
			late.want("in transit").wantClosed()
		})
	})
	run(t, nil, func(f *fixture) {
		c := f.connect("db").send(textMessage("the response is never read"))
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := f.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			f.t.Errorf("Shutdown: %v", err)
		}
		synctest.Wait()
		wantElapsed(f.t, 0, c.wantClosed)
	})
}

func TestHTTPSProfile(t *testing.T) {
	const start = "POST /kmip HTTP/1.1\r\nHost: node\r\nContent-Type: application/octet-stream\r\n"
	hello := string(textMessage("hello"))
	sized := func(body string) string { return fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body) }
	for name, c := range map[string]struct {
		client, request string
		status          int
		want            string
		keepOpen        bool
	}{
		"plain":    {"db", start + sized(hello), 200, hello, true},
		"chunked":  {"db", start + "Transfer-Encoding: chunked\r\n\r\n18\r\n" + hello + "\r\n0\r\n\r\n", 200, hello, true},
		"continue": {"db", start + "Expect: 100-continue\r\n" + sized(hello), 200, hello, true},
		"HTTP/1.0": {"db", strings.Replace(start, "1.1", "1.0", 1) + sized(hello), 200, hello, false},
		"stranger": {"stranger", start + sized(hello), 200, "not enrolled", false},
		"short":    {"db", start + sized(hello[:20]), 200, "truncated", false},
		"long":     {"db", start + sized(hello+hello), 200, "one message per", false},
		"path":     {"db", "GET / HTTP/1.1\r\n\r\n", 404, "POST /kmip", false},
		"method":   {"db", "GET /kmip HTTP/1.1\r\n\r\n", 405, "POST /kmip", false},
		"XML":      {"db", strings.Replace(start, "octet-stream", "xml", 1) + sized("<a/>"), 415, "TTLV", false},
		"headers":  {"db", start + "X: " + strings.Repeat("x", 20<<10) + "\r\n" + sized(hello), 400, "POST /kmip", false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(f *fixture) {
				client := f.connect(c.client)
				reader := bufio.NewReader(client)
				for range 2 {
					client.send([]byte(c.request))
					r, err := http.ReadResponse(reader, nil)
					if err == nil && r.StatusCode == http.StatusContinue {
						r, err = http.ReadResponse(reader, nil)
					}
					if err != nil {
						f.t.Fatal(err)
					}
					body, err := io.ReadAll(r.Body)
					if err != nil || r.StatusCode != c.status || !strings.Contains(string(body), c.want) || r.Close == c.keepOpen {
						f.t.Fatalf("status %d, close %v, body %q, %v", r.StatusCode, r.Close, body, err)
					}
					if c.status == http.StatusOK && (r.Header.Get("Content-Type") != "application/octet-stream" ||
						r.ContentLength != int64(len(body)) || !strings.Contains(r.Header.Get("Cache-Control"), "no-cache")) {
						f.t.Errorf("the response has the headers %v", r.Header)
					}
					if !c.keepOpen {
						wantElapsed(f.t, 0, client.wantClosed)
						break
					}
				}
			})
		})
	}
}
