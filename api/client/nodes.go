package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// readinessTimeout bounds a readiness probe.
	readinessTimeout = 3 * time.Second
	// A node that is up is probed once per upProbeInterval to measure its latency, and a node that is down once per
	// downProbeInterval. Calls start these probes, so an idle client has no goroutines and needs no Close method.
	upProbeInterval   = time.Minute
	downProbeInterval = time.Second
)

// nodeState is the client's view of a node. Lower states are preferred.
type nodeState int

const (
	nodeUp           nodeState = iota
	nodeFailing                // refuses connections or reports that it is not serving; an attempt fails quickly
	nodeUnresponsive           // accepts requests, or drops packets, without responding
)

// nodePool holds the nodes of one cluster and prefers the node with the lowest latency among those that are up. It
// probes and uses learned nodes only while no configured node is up.
type nodePool struct {
	all  []*clusterNode // the configured nodes, then the learned ones
	size atomic.Int64   // len(all)
	// These default to the constants of the same names.
	slowAfter, livenessTimeout, downProbeInterval time.Duration

	preferred atomic.Pointer[clusterNode] // nil until one initial probe has succeeded or all have failed
	ready     chan struct{}               // closed when preferred is first set
	nextProbe atomic.Int64                // when the next readiness probe is due, in nanoseconds since created
	created   time.Time

	mu     sync.Mutex    // guards all, probed and the fields of the nodes
	probed chan struct{} // closed and replaced when a readiness probe ends
}

type clusterNode struct {
	server  string
	learned bool // reported by the cluster, rather than configured

	state    nodeState
	latency  time.Duration // of the last successful readiness probe; 0 if unknown
	failures int           // tells a readiness probe whether the node failed while the probe was in flight
	failedAt time.Time     // when a call last failed
	overdue  int           // attempts in flight that are overdue

	probing   bool // a readiness probe is in flight
	nextProbe time.Time
	liveness  *livenessProbe // the latest liveness probe, or nil

	retiring atomic.Bool // see retireConnection
}

// newNodePool parses a comma-separated list of base URLs and returns the first URL and a pool of all nodes.
func newNodePool(servers string) (first string, _ *nodePool, err error) {
	p := &nodePool{
		ready: make(chan struct{}), created: time.Now(), slowAfter: slowAfter, livenessTimeout: livenessTimeout,
		downProbeInterval: downProbeInterval, probed: make(chan struct{}),
	}
	for server := range strings.SplitSeq(servers, ",") {
		server, err := baseURL(strings.TrimSpace(server))
		if err != nil {
			return "", nil, err
		}
		p.all = append(p.all, &clusterNode{server: server})
	}
	p.size.Store(int64(len(p.all)))
	if only := p.all[0]; len(p.all) == 1 { // there is nothing to choose, so skip the initial probe
		only.nextProbe = p.created.Add(upProbeInterval)
		p.update()
	}
	return p.all[0].server, p, nil
}

// several reports whether the pool has more than one node. A single node is never probed or marked as down.
func (p *nodePool) several() bool { return p.size.Load() > 1 }

// pickNode selects the node for the next attempt and returns a Client that targets it.
func (c *Client) pickNode(ctx context.Context) (*Client, *clusterNode) {
	p := c.nodes
	if !p.several() {
		return c, p.preferred.Load()
	}
	p.startDueProbes(c)
	node := p.preferred.Load()
	if node == nil {
		select {
		case <-p.ready:
			node = p.preferred.Load()
		case <-ctx.Done():
			return c, nil // the attempt fails with the context's error
		}
	}
	on := *c
	on.server = node.server
	return &on, node
}

// update recomputes the preferred node and the time of the next probe. The caller must hold p.mu.
func (p *nodePool) update() {
	best, next, probing := p.best(), time.Since(p.created)+upProbeInterval, false
	for _, node := range p.watched() {
		if node.probing {
			probing = true
		} else {
			next = min(next, node.nextProbe.Sub(p.created))
		}
	}
	p.nextProbe.Store(int64(next))
	if p.preferred.Load() == nil && best.latency == 0 && probing {
		return
	}
	if p.preferred.Swap(best) == nil {
		close(p.ready)
	}
}

// best returns the node to use. The caller must hold p.mu.
func (p *nodePool) best() *clusterNode {
	best := p.all[0]
	for _, node := range p.watched() {
		if (!node.learned || node.state == nodeUp) && node.betterThan(best) {
			best = node
		}
	}
	return best
}

// watched returns the nodes to probe and to choose from. The caller must hold p.mu.
func (p *nodePool) watched() []*clusterNode {
	up := false
	for i, node := range p.all {
		if node.learned && up {
			return p.all[:i]
		}
		up = up || !node.learned && node.state == nodeUp
	}
	return p.all
}

// betterThan orders nodes that are up by whether they have overdue attempts, and then by latency. It orders the others
// by their last failed call, so that retries rotate through them.
func (n *clusterNode) betterThan(o *clusterNode) bool {
	switch {
	case n.state != o.state:
		return n.state < o.state
	case n.state != nodeUp:
		return n.failedAt.Before(o.failedAt)
	case (n.overdue > 0) != (o.overdue > 0):
		return n.overdue == 0
	default:
		return n.latency != 0 && (o.latency == 0 || n.latency < o.latency)
	}
}

// startDueProbes starts the readiness probes that are due.
func (p *nodePool) startDueProbes(c *Client) {
	if int64(time.Since(p.created)) < p.nextProbe.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, node := range p.watched() {
		if !node.probing && !now.Before(node.nextProbe) {
			node.probing = true
			go p.probeReadiness(c, node, node.failures)
		}
	}
	p.update()
}

// probeReadiness is the only function that marks a node as up again. failures is the node's count when the probe began.
func (p *nodePool) probeReadiness(c *Client, node *clusterNode, failures int) {
	began := time.Now()
	status, err := c.probe(node, readinessTimeout)
	now := time.Now()

	p.mu.Lock()
	defer p.mu.Unlock()
	node.probing, node.nextProbe = false, now.Add(p.downProbeInterval)
	switch {
	case node.failures != failures: // the result is out of date
	case status == http.StatusOK:
		node.state, node.latency, node.nextProbe = nodeUp, max(now.Sub(began), 1), now.Add(upProbeInterval)
	case status == http.StatusTooManyRequests: // reveals nothing about readiness
	default:
		node.state = stateAfter(err)
	}
	close(p.probed)
	p.probed = make(chan struct{})
	p.update()
}

// newProbe returns a request for a node's readiness.
func (c *Client) newProbe(ctx context.Context, node *clusterNode) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, node.server+"/health/ready", http.NoBody)
	if err != nil {
		return nil, err
	}

	req.Header.Set("User-Agent", c.userAgent)
	return req, nil
}

// probe requests a node's readiness and returns the HTTP status. It is independent of the call that triggers it.
func (c *Client) probe(node *clusterNode, timeout time.Duration) (status int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	var trace connectionTrace
	req, err := c.newProbe(trace.attach(ctx), node)
	if err != nil {
		return 0, err
	}

	resp, err := c.roundTrip(req)
	if err != nil {
		c.retireConnection(node, &trace)
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }() // close errors do not affect the result
	if _, err := c.readBody(resp); err != nil {
		return 0, err
	}
	return resp.StatusCode, nil
}

// markDown records that a call or a liveness probe failed on a node.
func (p *nodePool) markDown(node *clusterNode, failed error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if node.state == nodeUp {
		node.nextProbe = now.Add(p.downProbeInterval)
	}
	if state := stateAfter(failed); node.state != state {
		node.state = state
		node.failures++
	}
	node.failedAt = now
	p.update()
}

// stateAfter returns the state of a node after a request to it failed.
func stateAfter(failed error) nodeState {
	if errors.Is(failed, context.DeadlineExceeded) || errors.Is(failed, errUnresponsive) || errors.Is(failed, errStalled) {
		return nodeUnresponsive
	}
	return nodeFailing
}

// hasAlternative reports whether another node is up.
func (p *nodePool) hasAlternative(node *clusterNode) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	best := p.preferred.Load()
	return best != nil && best != node && best.state == nodeUp
}

// failOver reports whether a failed request can be retried immediately on another node. If the error means that the
// node is not serving, failOver also marks the node as down.
func (c *Client) failOver(ctx context.Context, node *clusterNode, failed error) bool {
	if node == nil || !c.nodes.several() || !isNodeFailure(failed) {
		return false
	}
	c.nodes.markDown(node, failed)
	c.nodes.awaitLearned(ctx, c)
	return c.nodes.hasAlternative(node)
}

// isNodeFailure reports whether an error means that a node is not serving. A rate limit does not count: it applies to
// all nodes.
func isNodeFailure(err error) bool {
	if connect, ok := errors.AsType[*ConnectError](err); ok {
		return !errors.Is(connect.Err, context.Canceled)
	}
	apiErr, ok := errors.AsType[*Error](err)
	return ok && (apiErr.Status == http.StatusBadGateway || apiErr.Status == http.StatusServiceUnavailable ||
		apiErr.Status == http.StatusGatewayTimeout)
}
