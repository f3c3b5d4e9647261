package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// cluster returns a client for two nodes and counts the requests to each. The first node has the lower latency.
func cluster(t *testing.T, first, second http.HandlerFunc) (_ *Client, asked *[2]atomic.Int32, servers [2]*httptest.Server) {
	t.Helper()
	asked = new([2]atomic.Int32)
	for i, handle := range []http.HandlerFunc{first, second} {
		servers[i] = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			asked[i].Add(1)
			handle(w, r)
		}))
		servers[i].Config.ErrorLog = discard()
		servers[i].StartTLS()
		t.Cleanup(servers[i].Close)
	}
	c, err := New(Config{
		Server: servers[0].URL + ", " + servers[1].URL, CA: certificate(servers[0]), Token: StaticToken(testToken),
		Retry: Retry{MinWait: time.Microsecond, MaxWait: time.Millisecond},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.CloseIdleConnections)
	markAllUp(c)
	c.nodes.slowAfter = time.Hour
	return c, asked, servers
}

// markAllUp simulates successful readiness probes that rank the nodes in the order of the server list. No further
// readiness probe is due for an hour.
func markAllUp(c *Client) {
	p := c.nodes
	p.mu.Lock()
	defer p.mu.Unlock()
	p.downProbeInterval = time.Hour
	for i, node := range p.all {
		node.state, node.latency, node.nextProbe = nodeUp, time.Duration(i+1), time.Now().Add(time.Hour)
	}
	p.update()
}

// refuseConnections makes the client's connections to a server fail with ECONNREFUSED.
func refuseConnections(c *Client, gone *httptest.Server) {
	transport := c.http.Transport.(*http.Transport)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == gone.Listener.Addr().String() {
			return nil, syscall.ECONNREFUSED
		}
		return dial(ctx, network, address)
	}
}

// TestNodeDiesInEachPhase checks that idempotent calls fail over to the other node and that a write that may have been
// executed does not.
func TestNodeDiesInEachPhase(t *testing.T) {
	hangsUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	breaksOff := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Length", "100")
		_, _ = w.Write([]byte(`{"ciph`)) // the client reports any failure
		panic(http.ErrAbortHandler)
	}
	refuses := func(status int, code string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { writeProblem(t, w, status, code, true) }
	}
	for name, phase := range map[string]struct {
		node  http.HandlerFunc
		gone  bool
		again bool // whether writes are retried too
	}{
		"before the connection":         {node: hangsUp, gone: true, again: true},
		"after the request":             {node: hangsUp},
		"during the answer":             {node: breaksOff},
		"without its token":             {node: refuses(http.StatusServiceUnavailable, "hsm-unavailable")},
		"away from the other nodes":     {node: refuses(http.StatusServiceUnavailable, "stale-replica"), again: true},
		"behind a proxy that has no it": {node: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }},
	} {
		t.Run(name, func(t *testing.T) {
			c, asked, servers := cluster(t, phase.node, func(w http.ResponseWriter, _ *http.Request) {
				writeJSON(t, w, http.StatusOK, "application/json", struct{}{})
			})
			if phase.gone {
				refuseConnections(c, servers[0])
			}
			if err := rotate(t.Context(), c); (err == nil) != phase.again || !phase.again && asked[1].Load() != 0 {
				t.Errorf("a rotation: %v, and the other node was asked %d times", err, asked[1].Load())
			}
			markAllUp(c)
			if err := encrypt(t.Context(), c); err != nil {
				t.Errorf("an encryption: %v", err)
			}
			before := asked[0].Load()
			if err := encrypt(t.Context(), c); err != nil || asked[0].Load() != before {
				t.Errorf("the node that failed was asked again, or %v", err)
			}
		})
	}
}

// TestLimitsHoldForAllNodes checks that a rate-limited client does not fail over to another node.
func TestLimitsHoldForAllNodes(t *testing.T) {
	c, asked, _ := cluster(t, func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(t, w, http.StatusTooManyRequests, "rate-limited", true)
	}, nil)
	if err := encrypt(t.Context(), c); !errors.Is(err, ErrRateLimited) || asked[0].Load() != 4 || asked[1].Load() != 0 {
		t.Errorf("%v after %d and %d requests", err, asked[0].Load(), asked[1].Load())
	}
}

// TestNearestNode checks that the first call probes all nodes and selects a healthy one.
func TestNearestNode(t *testing.T) {
	well := func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(t, w, http.StatusOK, "application/json", struct{}{})
	}
	c, asked, servers := cluster(t, func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(t, w, http.StatusServiceUnavailable, "unavailable", true)
	}, well)
	var err error
	if _, c.nodes, err = newNodePool(servers[0].URL + "," + servers[1].URL); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := encrypt(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	if asked[1].Load() != 4 {
		t.Errorf("the node that is well was asked %d times, want once how it is and 3 times", asked[1].Load())
	}
}

func TestInvalidServerLists(t *testing.T) {
	for _, servers := range []string{"https://a,", "https://a,http://b", ",https://a", "https://a;https://b"} {
		if _, err := New(Config{Server: servers}); err == nil {
			t.Errorf("%q is taken", servers)
		}
	}
}

// TestProblemWithoutKind checks that an error response from a proxy has no kind.
func TestProblemWithoutKind(t *testing.T) {
	if e := (&Error{Status: http.StatusBadGateway}); e.Kind() != nil || errors.Is(e, ErrForbidden) {
		t.Error("the answer of a proxy has a kind")
	}
}

// TestRejectedToken checks that a rejected access token is refreshed once and the call is retried, even if it is a
// write.
func TestRejectedToken(t *testing.T) {
	path, s := savedTokens(t), &issuer{shown: 1}
	f := tokenFile(t, path, s)
	revoked, err := f.Token(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer "+revoked {
			writeProblem(t, w, http.StatusUnauthorized, "unauthenticated", false)
			return
		}
		writeJSON(t, w, http.StatusOK, "application/json", struct{}{})
	})
	var wait sync.WaitGroup
	for range 10 {
		wait.Go(func() {
			if err := rotate(t.Context(), c.WithToken(f)); err != nil {
				t.Error(err)
			}
		})
	}
	wait.Wait()
	if s.calls != 2 {
		t.Errorf("%d refreshes", s.calls)
	}
	c, _ = serve(t, func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(t, w, http.StatusUnauthorized, "unauthenticated", false)
	})
	if err := rotate(t.Context(), c.WithToken(f)); !errors.Is(err, ErrUnauthenticated) {
		t.Errorf("who is refused for good: %v", err)
	}
}
