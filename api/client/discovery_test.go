package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/api/wire"
)

// sites is a transport to nodes named by single letters. Its fields list such names.
type sites struct {
	mu                        sync.Mutex
	serving, standbys, silent string // any other node refuses connections
	header                    []string
	withoutTLS                bool
	called                    string // the nodes that have received a call
	probed                    string
}

func serverList(nodes string) string {
	var urls []string
	for _, node := range nodes {
		urls = append(urls, "https://"+string(node))
	}
	return strings.Join(urls, ",")
}

func (s *sites) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	node := r.URL.Host
	if strings.Contains(s.silent, node) {
		s.mu.Unlock()
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	defer s.mu.Unlock()
	if strings.HasPrefix(r.URL.Path, "/health/") {
		s.probed += node
	} else {
		s.called += node
	}
	w := httptest.NewRecorder()
	if r.Header.Get(wire.DiscoveryHeader) != "" {
		w.Header()[wire.ServersHeader] = s.header
	}
	switch {
	case strings.Contains(s.serving, node):
		w.Header().Set("Content-Type", jsonType)
		_, _ = w.WriteString("{}")
	case strings.Contains(s.standbys, node):
		w.Header().Set("Content-Type", ProblemType)
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.WriteString(`{"status":503,"code":"stale-replica","retryable":true}`)
	default:
		return nil, errors.New("connection refused")
	}
	resp := w.Result()
	if !s.withoutTLS {
		resp.TLS = &tls.ConnectionState{}
	}
	return resp, nil
}

// change sets the state of the nodes once the client is idle and its next probes and discovery are due.
func (s *sites) change(serving, standbys, silent string) {
	time.Sleep(2 * readinessTimeout)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serving, s.standbys, s.silent, s.called, s.probed = serving, standbys, silent, "", ""
}

// require makes a call and checks which node served it. An empty name means that the call must fail.
func (s *sites) require(t *testing.T, c *Client, call func(context.Context, *Client) error, node string) {
	t.Helper()
	err := call(t.Context(), c)
	synctest.Wait()
	if (err == nil) != (node != "") || !strings.HasSuffix(s.called, node) {
		t.Fatalf("got %v after calls to %q, want a response from %q", err, s.called, node)
	}
}

func runSites(t *testing.T, name string, cfg Config, test func(*testing.T, *sites, *Client)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &sites{serving: "a", header: []string{serverList("abcxyz")}}
			cfg.Transport, cfg.Token = s, StaticToken(testToken)
			c, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			test(t, s, c)
			s.change("", "", "") // lets the probes end
		})
	})
}

func TestDiscovery(t *testing.T) {
	discovering := Config{Server: "https://a", Discover: true}
	runSites(t, "site loss and return", discovering, func(t *testing.T, s *sites, c *Client) {
		s.require(t, c, encrypt, "a")
		s.change("ab", "", "")
		if s.require(t, c, encrypt, "a"); s.probed != "" {
			t.Errorf("probed %q while the configured server was up", s.probed)
		}
		for range 2 {
			s.change("z", "", "abc")
			s.header = []string{""} // a promoted standby has no other members
			s.require(t, c, encrypt, "z")
		}
		s.change("az", "", "")
		_ = encrypt(t.Context(), c) // starts the probe of a
		synctest.Wait()
		s.require(t, c, encrypt, "a")
	})
	runSites(t, "first call after a switchover", discovering, func(t *testing.T, s *sites, c *Client) {
		s.change("y", "abc", "")
		if s.require(t, c, rotate, "y"); s.called != "ay" {
			t.Errorf("called %q", s.called)
		}
	})
	runSites(t, "large former site", Config{Server: serverList("abcde")}, func(t *testing.T, s *sites, c *Client) {
		s.change("abcde", "xyz", "")
		if err := encrypt(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		s.change("z", "abcde", "")
		s.require(t, c, rotate, "z")
	})
	runSites(t, "only a load balancer", discovering, func(t *testing.T, s *sites, c *Client) {
		s.require(t, c, encrypt, "a")
		s.change("", "a", "bcxyz")
		if s.require(t, c, encrypt, ""); s.called != "aaaa" {
			t.Errorf("called %q", s.called)
		}
		s.change("a", "", "bcxyz")
		began := time.Now()
		if s.require(t, c, encrypt, "a"); time.Since(began) != 0 {
			t.Errorf("the call waited %v", time.Since(began))
		}
	})
	saved := Config{Server: "https://a", Learned: []string{"https://r"}}
	runSites(t, "saved addresses", saved, func(t *testing.T, s *sites, c *Client) {
		s.change("r", "", "")
		s.require(t, c, encrypt, "r")
	})
	runSites(t, "removed node", saved, func(t *testing.T, s *sites, c *Client) {
		s.require(t, c, encrypt, "a")
		s.change("r", "", "")
		s.require(t, c, encrypt, "")
	})
	var reported Addresses
	observing := Config{Server: "https://a", OnDiscovery: func(a Addresses) { reported = a }}
	runSites(t, "one particular node", observing, func(t *testing.T, s *sites, c *Client) {
		s.change("b", "a", "")
		if s.require(t, c, encrypt, ""); !slices.Contains(reported.Servers, "https://b") {
			t.Errorf("reported %v", reported)
		}
	})
	for name, edit := range map[string]func(*sites){
		"no header":  func(s *sites) { s.header = nil },
		"no TLS":     func(s *sites) { s.withoutTLS = true },
		"plain HTTP": func(s *sites) { s.header = []string{"http://c,https://b"} },
		"too many":   func(s *sites) { s.header = []string{serverList(strings.Repeat("b", maxLearned+1))} },
	} {
		runSites(t, name, discovering, func(t *testing.T, s *sites, c *Client) {
			edit(s)
			s.require(t, c, encrypt, "a")
			s.change("bc", "", "")
			if s.require(t, c, encrypt, ""); s.probed != "" {
				t.Errorf("probed %q", s.probed)
			}
		})
	}
}
