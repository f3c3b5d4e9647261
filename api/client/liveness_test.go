package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/api/wire"
)

// These tests run in synctest bubbles, whose clock is simulated. A bubble also fails if a goroutine is left behind.

// fakeCluster is a transport for the nodes a, b and c, in order of latency.
type fakeCluster struct {
	mu    sync.Mutex
	nodes map[string]*fakeNode
}

type fakeNode struct {
	latency time.Duration
	work    time.Duration // duration of an API call
	mode    string        // "", "frozen", "no handshake", "not serving" or "stopped"
	calls   int           // API requests received
	probes  int           // liveness probes received
}

func (f *fakeCluster) set(host string, change func(*fakeNode)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(f.nodes[host])
}

func (f *fakeCluster) setMode(mode string, hosts ...string) {
	for _, host := range hosts {
		f.set(host, func(n *fakeNode) { n.mode = mode })
	}
}

func (f *fakeCluster) node(host string) (node fakeNode) {
	f.set(host, func(n *fakeNode) { node = *n })
	return node
}

func (f *fakeCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, node, isCall := r.Context(), f.node(r.URL.Host), strings.HasPrefix(r.URL.Path, "/api/")
	if node.mode == "stopped" {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	if node.mode != "no handshake" {
		if trace := httptrace.ContextClientTrace(ctx); trace != nil {
			trace.GotConn(httptrace.GotConnInfo{})
		}
		f.set(r.URL.Host, func(n *fakeNode) {
			if isCall {
				n.calls++
			} else if end, _ := ctx.Deadline(); time.Until(end) < readinessTimeout {
				n.probes++
			}
		})
	}
	delay := node.latency
	if node.mode == "frozen" || node.mode == "no handshake" {
		delay = time.Hour
	} else if isCall {
		delay += node.work
	}
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", jsonType)
	if r.Header.Get("Content-Type") == streamType {
		w.Header().Set("Content-Type", streamType)
	}
	if node.mode == "not serving" && r.URL.Path != "/health/live" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = io.WriteString(w, `{"access_token":"`+access(2, time.Hour)+`","refresh_token":"refresh-2"}`)
	return w.Result(), nil
}

// withCluster runs test with a client that has made one call, to node a.
func withCluster(t *testing.T, test func(*testing.T, *Client, *fakeCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{nodes: map[string]*fakeNode{
			"a": {latency: time.Millisecond}, "b": {latency: 2 * time.Millisecond}, "c": {latency: 3 * time.Millisecond},
		}}
		c, err := New(Config{Server: "https://c,https://b,https://a", Token: StaticToken(testToken), Transport: f})
		if err != nil {
			t.Fatal(err)
		}
		if err := encrypt(t.Context(), c); err != nil || f.node("a").calls != 1 || f.node("a").probes != 0 {
			t.Fatalf("first call: %v, %+v", err, f.node("a"))
		}
		time.Sleep(time.Second)
		f.set("a", func(n *fakeNode) { n.calls = 0 })
		test(t, c, f)
		time.Sleep(readinessTimeout + time.Second) // every probe must have ended by then
	})
}

func succeedsWithin(t *testing.T, limit time.Duration, call func() error) {
	t.Helper()
	began := time.Now()
	if err := call(); err != nil || time.Since(began) > limit {
		t.Errorf("got %v after %v, want success within %v", err, time.Since(began), limit)
	}
}

func TestFailoverAndReturn(t *testing.T) {
	for mode, wantCalls := range map[string]int{"frozen": 50, "no handshake": 0, "not serving": 50, "stopped": 0} {
		t.Run(mode, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
				call := func() error { return encrypt(t.Context(), c) }
				f.setMode(mode, "a")
				var callers sync.WaitGroup
				for range 50 {
					callers.Go(func() { succeedsWithin(t, 700*time.Millisecond, call) })
				}
				callers.Wait()
				for range 120 {
					time.Sleep(time.Second)
					succeedsWithin(t, 10*time.Millisecond, call)
				}
				if a := f.node("a"); a.calls != wantCalls || a.probes > 1 {
					t.Errorf("the failed node received %d calls and %d liveness probes", a.calls, a.probes)
				}
				f.setMode("", "a")
				for range 6 {
					time.Sleep(time.Second)
					succeedsWithin(t, 10*time.Millisecond, call)
				}
				if f.node("a").calls == wantCalls {
					t.Error("the client did not return to the recovered node")
				}
			})
		})
	}
}

func TestSlowCallOnLiveNodeIsNotRepeated(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		f.set("a", func(n *fakeNode) { n.work = 10 * time.Second })
		if err := encrypt(t.Context(), c); err != nil || f.node("a").calls != 1 || f.node("b").calls != 0 {
			t.Errorf("got %v; a: %+v, b: %+v", err, f.node("a"), f.node("b"))
		}
		time.AfterFunc(3*time.Second, func() { f.setMode("frozen", "a") })
		succeedsWithin(t, 3700*time.Millisecond, func() error { return encrypt(t.Context(), c) })
	})
}

func TestOnlyRepeatableCallsLeaveAStalledNode(t *testing.T) {
	stall := func(f *fakeCluster) {
		f.set("a", func(n *fakeNode) { n.work = 20 * time.Second })
		time.AfterFunc(3500*time.Millisecond, func() { f.setMode("not serving", "a") })
	}

	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		stall(f)
		succeedsWithin(t, 4*time.Second, func() error { return encrypt(t.Context(), c) })
	})

	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		stall(f)
		if err := rotate(t.Context(), c); err != nil || f.node("b").calls != 0 {
			t.Errorf("got %v and %d calls on b, want the write to complete on a", err, f.node("b").calls)
		}
	})

	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		source, err := NewTokenFile(c, savedTokens(t))
		if err != nil {
			t.Fatal(err)
		}

		stall(f)
		if _, err := source.Token(t.Context()); err != nil || f.node("b").calls != 0 {
			t.Errorf("got %v and %d calls on b, want the refresh to complete on a", err, f.node("b").calls)
		}
	})
}

func TestValidTokenIsUsedDuringASlowRefresh(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		file, fileErr := NewTokenFile(c, savedTokens(t))
		refresher, refresherErr := NewRefresher(RefresherConfig{Client: c, RefreshToken: "refresh-1"})
		if err := errors.Join(fileErr, refresherErr); err != nil {
			t.Fatal(err)
		}

		for _, source := range []TokenSource{file, refresher} {
			token := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()

				_, err := source.Token(ctx)
				return err
			}

			f.set("a", func(n *fakeNode) { n.work = 0 })
			succeedsWithin(t, time.Second, token)
			time.Sleep(time.Hour - refreshMargin/2)

			f.set("a", func(n *fakeNode) { n.work = 20 * time.Second })
			go succeedsWithin(t, 5*time.Second, token)
			time.Sleep(time.Second)
			succeedsWithin(t, refreshPatience, token)
			time.Sleep(time.Minute)
		}
	})
}

func TestWriteOnUnresponsiveNode(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		f.setMode("frozen", "a")
		first := make(chan error)
		go func() { first <- rotate(t.Context(), c) }()
		time.Sleep(time.Second)
		succeedsWithin(t, 10*time.Millisecond, func() error { return rotate(t.Context(), c) })
		err := <-first
		if lost, ok := errors.AsType[*ConnectError](err); !ok || !lost.Sent || !errors.Is(err, context.DeadlineExceeded) ||
			f.node("b").calls != 1 {
			t.Errorf("got %v and %d calls on b, want a timeout and no duplicate", err, f.node("b").calls)
		}
	})
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		f.setMode("no handshake", "a")
		succeedsWithin(t, 700*time.Millisecond, func() error { return rotate(t.Context(), c) })
	})
}

func TestShortDeadlinesLeaveUnresponsiveNode(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		f.setMode("frozen", "a")
		var err error
		for range 12 {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			err = encrypt(ctx, c)
			cancel()
		}
		if err != nil {
			t.Error(err)
		}
	})
}

func TestAllNodesDown(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		f.setMode("stopped", "a", "b", "c")
		if err := encrypt(t.Context(), c); !neverSent(err) {
			t.Fatalf("got %v, want an error for a request that was never sent", err)
		}
		f.setMode("", "c")
		succeedsWithin(t, time.Second, func() error { return encrypt(t.Context(), c) })
	})
	// The only call in flight must notice that another node has recovered.
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		f.setMode("frozen", "a", "b", "c")
		time.AfterFunc(5*time.Second, func() { f.setMode("", "a") })
		succeedsWithin(t, 11*time.Second, func() error { return encrypt(t.Context(), c) })
	})
}

func TestRefreshAvoidsUnresponsiveNode(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		source, err := NewTokenFile(c, savedTokens(t))
		if err != nil {
			t.Fatal(err)
		}
		f.setMode("frozen", "a")
		succeedsWithin(t, 700*time.Millisecond, func() error {
			_, err := c.WithToken(source).Decrypt(t.Context(), wire.DecryptRequest{})
			return err
		})
		if a, b := f.node("a"), f.node("b"); a.calls != 0 || b.calls != 2 {
			t.Errorf("a received %d calls and b %d, want one refresh and one decryption on b", a.calls, b.calls)
		}
	})
}

func TestStreamLeavesUnresponsiveNode(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		f.setMode("frozen", "a")
		succeedsWithin(t, 700*time.Millisecond, func() error {
			s, err := c.EncryptStream(t.Context(), "user-pii", nil, bytes.NewReader([]byte("data")))
			if err != nil {
				return err
			}
			return s.Close()
		})
	})
}

func TestNewCallsAvoidANodeWithOverdueCalls(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		call := func() error { return encrypt(t.Context(), c) }
		f.set("a", func(n *fakeNode) { n.work = 3 * time.Second })

		var slow sync.WaitGroup
		slow.Go(func() { succeedsWithin(t, 4*time.Second, call) })
		time.Sleep(time.Second)
		succeedsWithin(t, 10*time.Millisecond, call)

		slow.Wait()
		synctest.Wait()
		succeedsWithin(t, 4*time.Second, call)

		if a, b := f.node("a").calls, f.node("b").calls; a != 2 || b != 1 {
			t.Errorf("got %d calls on a and %d on b, want only the second call on b", a, b)
		}
	})
}
