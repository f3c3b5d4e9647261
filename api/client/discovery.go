package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/api/wire"
)

const (
	// discoveryInterval is the minimum time between requests for the cluster's addresses, which ordinary calls carry.
	discoveryInterval = time.Second
	// maxLearned limits the number of learned addresses. It exceeds the size of any cluster.
	maxLearned = 64
	// learnedWait limits how long a failed call waits for the readiness probes of learned addresses.
	learnedWait = time.Second
)

// Addresses holds the base URLs that a cluster reports.
type Addresses struct {
	// Service is the URL of the service name, or "" if the cluster has none.
	Service string
	// Servers lists Service, the nodes, the standbys and the address that responded.
	Servers []string
}

// discovery asks a cluster for its addresses.
type discovery struct {
	pool   *nodePool // receives the addresses; nil if they are only reported
	report func(Addresses)
	next   atomic.Pointer[time.Time] // when to ask again; nil before the first response
}

// newDiscovery returns nil if cfg needs no discovery.
func newDiscovery(cfg *Config, pool *nodePool) (*discovery, error) {
	learned, err := baseURLs(cfg.Learned)
	if err != nil {
		return nil, err
	}
	d := &discovery{report: cfg.OnDiscovery}
	if cfg.Discover || len(learned) > 0 || pool.several() {
		d.pool = pool
		pool.setLearned(learned)
	} else if d.report == nil {
		d = nil
	}
	return d, nil
}

// baseURLs validates and normalizes learned addresses.
func baseURLs(servers []string) ([]string, error) {
	if len(servers) > maxLearned {
		return nil, fmt.Errorf("client: more than %d learned servers", maxLearned)
	}
	var urls []string
	for _, server := range servers {
		url, err := baseURL(strings.TrimSpace(server))
		if err != nil {
			return nil, err
		}
		urls = append(urls, url)
	}
	return urls, nil
}

// do sends a request, and learns the cluster's addresses from its response if they are due.
func (c *Client) do(req *http.Request) (*http.Response, error) {
	d := c.discovery
	ask := d != nil && d.due()
	if ask {
		req.Header.Set(wire.DiscoveryHeader, "1")
	}
	resp, err := c.roundTrip(req)
	if ask && err == nil && resp.TLS != nil {
		d.learn(c.server, resp.Header)
	}
	return resp, err
}

func (d *discovery) due() bool {
	next := d.next.Load()
	return next == nil || !time.Now().Before(*next)
}

// learn adopts the addresses in a response from a server. A response without valid addresses, such as a proxy's
// error page, changes nothing.
func (d *discovery) learn(from string, h http.Header) {
	values := h[wire.ServersHeader]
	servers, err := baseURLs(strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return r == ',' }))
	if values == nil || err != nil {
		return
	}
	if !slices.Contains(servers, from) { // a promoted standby is a single node, which does not list itself
		servers = append(servers[:min(len(servers), maxLearned-1)], from)
	}
	d.next.Store(new(time.Now().Add(discoveryInterval)))
	if d.pool != nil {
		d.pool.setLearned(servers)
	}
	if d.report == nil {
		return
	}
	addresses := Addresses{Servers: servers}
	if service := h.Get(wire.ServiceHeader); slices.Contains(servers, service) {
		addresses.Service = service
	}
	d.report(addresses)
}

// setLearned replaces the learned nodes, so that the client forgets a node that was removed from the cluster.
func (p *nodePool) setLearned(servers []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = slices.DeleteFunc(p.all, func(n *clusterNode) bool {
		return n.learned && !slices.Contains(servers, n.server)
	})
	for _, server := range servers {
		if !slices.ContainsFunc(p.all, func(n *clusterNode) bool { return strings.EqualFold(n.server, server) }) {
			p.all = append(p.all, &clusterNode{server: server, learned: true, state: nodeFailing})
		}
	}
	p.size.Store(int64(len(p.all)))
	if p.preferred.Load() != nil { // otherwise the first call starts the initial probes
		p.update()
	}
}

// awaitLearned probes the learned nodes if no node is up, and waits until one is ready or all have failed. It does not
// wait for a node whose last probe timed out, because a client may be able to reach only a load balancer.
func (p *nodePool) awaitLearned(ctx context.Context, c *Client) {
	ctx, cancel := context.WithTimeout(ctx, learnedWait)
	defer cancel()
	p.startDueProbes(c)
	for ctx.Err() == nil {
		p.mu.Lock()
		pending := p.best().state != nodeUp && slices.ContainsFunc(p.all, func(n *clusterNode) bool {
			return n.learned && n.probing && n.state != nodeUnresponsive
		})
		probed := p.probed
		p.mu.Unlock()
		if !pending {
			return
		}
		select {
		case <-probed:
		case <-ctx.Done():
		}
	}
}
