package client

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// withOneNode is like withCluster, for a client that knows only node a.
func withOneNode(t *testing.T, test func(*testing.T, *Client, *fakeCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{nodes: map[string]*fakeNode{"a": {latency: time.Millisecond}, "b": {}, "c": {}}}
		c, err := New(Config{Server: "https://a", Token: StaticToken(testToken), Transport: f})
		if err != nil {
			t.Fatal(err)
		}
		test(t, c, f)
	})
}

func encryptStream(ctx context.Context, c *Client) error {
	s, err := c.EncryptStream(ctx, "default", nil, bytes.NewReader([]byte("data")))
	if err != nil {
		return err
	}
	return s.Close()
}

// failsAfter checks that a call fails after the given simulated time, and returns its error.
func failsAfter(t *testing.T, want time.Duration, call func() error) error {
	t.Helper()
	began := time.Now()
	err := call()
	if took := time.Since(began); err == nil || took != want {
		t.Errorf("got %v after %v, want an error after %v", err, took, want)
	}
	return err
}

func TestOutage(t *testing.T) {
	setups := map[string]func(*testing.T, func(*testing.T, *Client, *fakeCluster)){"one node": withOneNode, "cluster": withCluster}
	calls := map[string]func(context.Context, *Client) error{"encrypt": encrypt, "stream": encryptStream}

	for setupName, with := range setups {
		for callName, send := range calls {
			t.Run(setupName+"/"+callName, func(t *testing.T) {
				with(t, func(t *testing.T, c *Client, f *fakeCluster) { checkOutage(t, c, f, send) })
			})
		}
	}
}

func checkOutage(t *testing.T, c *Client, f *fakeCluster, send func(context.Context, *Client) error) {
	t.Helper()
	call := func() error { return send(t.Context(), c) }
	f.setMode("frozen", "a", "b", "c")
	_ = failsAfter(t, defaultTimeout, call)

	var trials sync.WaitGroup
	for range 3 {
		trials.Go(func() { _ = call() })
		synctest.Wait()

		for range 10 {
			err := failsAfter(t, 0, call)
			if !neverSent(err) || !strings.Contains(err.Error(), "no node has responded") {
				t.Fatalf("got %v, want a call that was not sent because of the outage", err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}

	f.setMode("", "a", "b", "c")
	succeedsWithin(t, time.Second, call)
	for range 10 {
		trials.Go(func() { succeedsWithin(t, time.Second, call) })
	}
	trials.Wait()
}

// burst makes concurrent calls, and returns the number that failed without being sent.
func burst(ctx context.Context, c *Client) (rejected int) {
	results := make(chan error)
	for range 10 {
		go func() { results <- encrypt(ctx, c) }()
	}

	for range 10 {
		if neverSent(<-results) {
			rejected++
		}
	}
	return rejected
}

func TestOnlySilenceIsAnOutage(t *testing.T) {
	briefly := func(c *Client) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = encrypt(ctx, c)
	}
	repeat := func(c *Client) {
		for began := time.Now(); time.Since(began) < defaultTimeout; {
			briefly(c)
		}
	}

	for name, tt := range map[string]struct {
		mode     string
		before   func(*Client)
		rejected int
	}{
		"short deadlines add up": {"frozen", repeat, 9},
		"error responses":        {"not serving", repeat, 0},
		"refused connections":    {"stopped", repeat, 0},
		"idle between failures":  {"frozen", func(c *Client) { briefly(c); time.Sleep(defaultTimeout); briefly(c) }, 0},
		"long ago":               {"frozen", func(c *Client) { repeat(c); time.Sleep(time.Hour) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withOneNode(t, func(t *testing.T, c *Client, f *fakeCluster) {
				f.setMode(tt.mode, "a")
				tt.before(c)

				f.setMode("", "a")
				if got := burst(t.Context(), c); got != tt.rejected {
					t.Errorf("%d calls were rejected, want %d", got, tt.rejected)
				}
			})
		})
	}
}

// failingTransport fails each request after a second.
type failingTransport struct{ err error }

func (f failingTransport) RoundTrip(*http.Request) (*http.Response, error) {
	time.Sleep(time.Second)
	return nil, f.err
}

func TestOutageNamesTheLastFailure(t *testing.T) {
	for name, tt := range map[string]struct {
		cause  error
		outage bool
	}{
		"DNS":                {&net.DNSError{Err: "no such host", Name: "node"}, true},
		"proxy":              {errors.New("Forbidden"), true},
		"refused on Windows": {&net.OpError{Op: "dial", Err: syscall.Errno(10061)}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, err := New(Config{Server: "https://node", Token: StaticToken("t"), Transport: failingTransport{tt.cause}})
			if err != nil {
				t.Fatal(err)
			}
			for began := time.Now(); time.Since(began) < 2*defaultTimeout; time.Sleep(time.Millisecond) {
				_ = encrypt(t.Context(), c)
			}

			var trial sync.WaitGroup
			defer trial.Wait()
			trial.Go(func() { _ = encrypt(t.Context(), c) })
			synctest.Wait()

			err = encrypt(t.Context(), c)
			if errors.Is(err, errOutage) != tt.outage || !strings.Contains(err.Error(), tt.cause.Error()) {
				t.Errorf("%s: got %v, want the cause, and an outage: %t", name, err, tt.outage)
			}
		})
	}
}

func TestOneSilentNodeIsNoOutage(t *testing.T) {
	withCluster(t, func(t *testing.T, c *Client, f *fakeCluster) {
		c = c.WithTimeout(100 * time.Millisecond)
		f.setMode("frozen", "a")
		_ = failsAfter(t, 100*time.Millisecond, func() error { return rotate(t.Context(), c) })

		if got := burst(t.Context(), c); got != 0 {
			t.Errorf("%d calls were rejected although two nodes are up", got)
		}
	})
}

func TestOutageEndsWithAnExpiredToken(t *testing.T) {
	sources := map[string]func(*testing.T, *Client) (TokenSource, error){
		"file": func(t *testing.T, c *Client) (TokenSource, error) { return NewTokenFile(c, savedTokens(t)) },
		"refresher": func(_ *testing.T, c *Client) (TokenSource, error) {
			return NewRefresher(RefresherConfig{Client: c, RefreshToken: "refresh-1"})
		},
	}

	for name, newSource := range sources {
		t.Run(name, func(t *testing.T) {
			withOneNode(t, func(t *testing.T, c *Client, f *fakeCluster) {
				source, err := newSource(t, c)
				if err != nil {
					t.Fatal(err)
				}
				call := func() error { return encrypt(t.Context(), c.WithToken(source)) }

				f.setMode("frozen", "a")
				_ = failsAfter(t, defaultTimeout, call)
				synctest.Wait()

				f.setMode("", "a")
				succeedsWithin(t, time.Second, call)
			})
		})
	}
}

func TestCallDoesNotOutwaitItsDeadlineBehindARefresh(t *testing.T) {
	withOneNode(t, func(t *testing.T, c *Client, f *fakeCluster) {
		source, err := NewTokenFile(c, savedTokens(t))
		if err != nil {
			t.Fatal(err)
		}
		c = c.WithToken(source)

		f.set("a", func(n *fakeNode) { n.work = 10 * time.Second })
		var first sync.WaitGroup
		first.Go(func() { succeedsWithin(t, defaultTimeout, func() error { return encrypt(t.Context(), c) }) })
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := failsAfter(t, time.Second, func() error { return encrypt(ctx, c) }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the deadline", err)
		}
		first.Wait()
	})
}

func TestBackoffEndsWithinTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &scriptedTransport{status: 429, retryAfter: "2"}
		c, err := New(Config{Server: "https://node", Token: StaticToken("t"), Timeout: 3 * time.Second, Transport: server})
		if err != nil {
			t.Fatal(err)
		}

		if err := failsAfter(t, 2*time.Second, func() error { return encrypt(t.Context(), c) }); !errors.Is(err, ErrRateLimited) {
			t.Errorf("got %v, want the last response", err)
		}
	})
}
