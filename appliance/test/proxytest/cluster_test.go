//go:build enterprise

package proxytest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

// cluster is three sites that share the first one's certificate files.
type cluster []*site

// printed waits for a line of output that starts with a word, and returns the rest of it.
func (p *process) printed(t *testing.T, word string) string {
	t.Helper()
	pattern := regexp.MustCompile(`(?m)^` + word + ` (.+)\n`)
	p.await(t, word, func() bool { return pattern.MatchString(read(t, p.log)) })
	return pattern.FindStringSubmatch(read(t, p.log))[1]
}

// newCluster starts three nodes that accept both kinds of load balancer.
func newCluster(t *testing.T) cluster {
	t.Helper()
	first := newUnprovisionedSite(t)
	c := cluster{first}
	first.node = first.startDev(t, "--cluster", programs.FreeAddress(t), "--name", "node-1")
	first.node.printed(t, "ready")
	owner := first.api(t, nil, "owner.token")

	for _, name := range []string{"node-2", "node-3"} {
		s := &site{dir: t.TempDir(), daemon: first.daemon, address: programs.FreeAddress(t), corporate: first.corporate}
		must(t, os.Link(first.path("chain.pem"), s.path("chain.pem")))
		must(t, os.Link(first.path("node.key"), s.path("node.key")))

		invited, err := owner.InviteMember(t.Context(), wire.InviteMemberRequest{})
		must(t, err)
		s.node = s.startDev(t, "--cluster", programs.FreeAddress(t), "--name", name, "--join", invited.Code)
		_, err = owner.ApproveJoin(t.Context(), s.node.printed(t, "join"), s.node.printed(t, "fingerprint"))
		must(t, err)
		s.node.printed(t, "ready")
		c = append(c, s)
	}

	for _, s := range c {
		c.awaitSpareNode(t)
		must(t, os.WriteFile(s.path("config.yaml"), s.config(t, "proxy_protocol: [127.0.0.1]\nproxies: [127.0.0.1]\n"), 0o600))
		s.restart(t)
	}
	c.awaitSpareNode(t)
	return c
}

// restart does what 'systemctl restart' does.
func (s *site) restart(t *testing.T) {
	t.Helper()
	must(t, s.node.Stop(syscall.SIGTERM))
	s.node = start(t, nil, s.daemon, "serve", "--config", s.path("config.yaml"))
	s.awaitReadiness(t, http.StatusOK)
}

// stopAndProbe stops the node, and reports whether new connections repeatedly found it shutting down.
func (s *site) stopAndProbe(t *testing.T) bool {
	t.Helper()
	must(t, s.node.Cmd.Process.Signal(syscall.SIGTERM))

	notices := 0
	for !s.node.Exited() {
		if _, body := get(t, s.client(s.address, "127.0.0.1"), "/health/ready"); strings.Contains(body, "shutting down") {
			notices++
		}
		time.Sleep(20 * time.Millisecond)
	}
	return notices > 1
}

func (s *site) awaitReadiness(t *testing.T, want int) {
	t.Helper()
	s.awaitStatus(t, s.node, s.client(s.address, "127.0.0.1"), "/health/ready", want)
}

func (c cluster) awaitSpareNode(t *testing.T) {
	t.Helper()
	owner := c[0].api(t, nil, "owner.token")
	c[0].node.await(t, "a spare node", func() bool {
		status, err := owner.Cluster(t.Context())
		return err == nil && status.CanFail == 1
	})
}

// load encrypts through a load balancer until stop is called. Every failed request fails the test.
func (c cluster) load(t *testing.T, name string, transport *http.Transport) (stop func()) {
	token := strings.TrimSpace(read(t, c[0].path("node/app.token")))
	encrypt := func() error {
		// net/http cannot rewind this body, so it cannot repeat the request.
		body := io.MultiReader(strings.NewReader(`{"context":"general","plaintext":"aGk="}`))
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+publicName+"/api/v1/crypto/encrypt", body)
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+token)
		request.Header.Set("Content-Type", "application/json")

		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()

		content, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", response.Status, content)
		}
		return err
	}
	must(t, encrypt())

	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); !stopped.Load(); <-tick {
			if err := encrypt(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
	return func() {
		stopped.Store(true)
		running.Wait()
		transport.CloseIdleConnections()
	}
}

// nginx is left out: without health checks, it may connect at the moment when a port closes.
func TestRollingRestartFailsNoRequest(t *testing.T) {
	c := newCluster(t)

	for _, heading := range []string{"HAProxy passthrough", "HAProxy terminating"} {
		proxy, address := c[0].startProxy(t, heading, c[0].address, c[1].address, c[2].address)
		c[0].awaitStatus(t, proxy, c[0].client(address, "127.0.0.10"), "/health/ready", http.StatusOK)

		for _, kind := range []string{"new connections", "HTTP/1.1", "HTTP/2"} {
			transport := c[0].client(address, "127.0.0.10")
			transport.DisableKeepAlives = kind == "new connections"
			transport.ForceAttemptHTTP2 = kind == "HTTP/2"

			stop := c.load(t, heading+", "+kind, transport)
			defer stop()
		}
	}

	announced := false
	for _, s := range c {
		announced = s.stopAndProbe(t) || announced
		s.restart(t)
		c.awaitSpareNode(t)
	}
	if !announced {
		t.Error("no node failed readiness before it closed its port")
	}

	for _, s := range c {
		owner := c[0].api(t, s.client(s.address, "127.0.0.1"), "owner.token")
		_, err := owner.RestartNode(t.Context(), wire.RestartNodeRequest{})
		must(t, err)
		s.node.awaitLog(t, "ready https://", 2)
		c.awaitSpareNode(t)
	}
}

func TestNodeWithoutItsHSMStepsBack(t *testing.T) {
	c := newCluster(t)
	move := func(s *site, from, to string) { must(t, os.Rename(s.path(from), s.path(to))) }

	move(c[0], "node/token", "unplugged")
	c[0].awaitReadiness(t, http.StatusServiceUnavailable)
	if _, state := get(t, c[0].client(c[0].address, "127.0.0.1"), "/health/state"); !strings.Contains(state, "is not ready") {
		t.Errorf("the state does not report it: %s", state)
	}

	move(c[1], "node/token", "unplugged")
	move(c[2], "node/token", "unplugged")
	for _, s := range c {
		s.node.awaitLog(t, "HSM is unavailable", 1)
	}
	for _, s := range c {
		s.awaitReadiness(t, http.StatusOK)
	}

	move(c[2], "unplugged", "node/token")
	c[0].awaitReadiness(t, http.StatusServiceUnavailable)

	move(c[0], "unplugged", "node/token")
	c[0].awaitReadiness(t, http.StatusOK)
}
