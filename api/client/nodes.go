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
	// nodeCooldown is how long the client avoids a node after a request to it fails. The node is still used if no other
	// node is available.
	nodeCooldown = 5 * time.Second
	// probeTimeout bounds a readiness probe, and probeInterval is how often all nodes are probed.
	probeTimeout  = 3 * time.Second
	probeInterval = time.Minute
)

// nodePool holds the nodes of one cluster and prefers the healthy node with the lowest latency.
type nodePool struct {
	all []*clusterNode

	initialProbe sync.Once
	ready        chan struct{} // closed once a node is healthy or all were probed
	lastProbe    atomic.Int64  // Unix nanoseconds
}

type clusterNode struct {
	server        string
	latency       atomic.Int64 // probe latency in nanoseconds; 0 if unknown
	cooldownUntil atomic.Int64 // Unix nanoseconds
}

// newNodePool parses a comma-separated list of base URLs and returns the first URL and a pool of all nodes. The pool is
// nil if the list has only one URL.
func newNodePool(servers string) (first string, _ *nodePool, err error) {
	n := &nodePool{ready: make(chan struct{})}
	for server := range strings.SplitSeq(servers, ",") {
		server, err := baseURL(strings.TrimSpace(server))
		if err != nil {
			return "", nil, err
		}
		n.all = append(n.all, &clusterNode{server: server})
	}
	if len(n.all) == 1 {
		return n.all[0].server, nil, nil
	}
	return n.all[0].server, n, nil
}

// pickNode selects the node for the next attempt and returns a Client that targets it. If only one server is
// configured, it returns c and a nil node.
func (c *Client) pickNode(ctx context.Context) (*Client, *clusterNode) {
	n := c.nodes
	if n == nil {
		return c, nil
	}
	now := c.now()
	n.initialProbe.Do(func() {
		n.lastProbe.Store(now.UnixNano())
		go n.probe(c)
	})
	select {
	case <-n.ready:
	case <-ctx.Done():
	}
	if last := n.lastProbe.Load(); now.UnixNano()-last > int64(probeInterval) && n.lastProbe.CompareAndSwap(last, now.UnixNano()) {
		go n.probe(c) //nolint:gosec // the probe outlives the request that starts it
	}
	best := n.best(now)
	on := *c
	on.server = best.server
	return &on, best
}

// best returns the lowest-latency node that has not failed within the last nodeCooldown. If every node has failed that
// recently, it returns the node with the oldest failure.
func (n *nodePool) best(now time.Time) *clusterNode {
	best := n.all[0]
	for _, node := range n.all[1:] {
		if node.betterThan(best, now.UnixNano()) {
			best = node
		}
	}
	return best
}

func (n *clusterNode) betterThan(o *clusterNode, now int64) bool {
	rests, others := max(n.cooldownUntil.Load(), now), max(o.cooldownUntil.Load(), now)
	if rests != others {
		return rests < others
	}
	latency, other := n.latency.Load(), o.latency.Load()
	return latency != 0 && (other == 0 || latency < other)
}

// probe checks the readiness of all nodes concurrently. It returns when all have responded or timed out.
func (n *nodePool) probe(c *Client) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	var asked sync.WaitGroup
	var well sync.Once
	for _, node := range n.all {
		asked.Go(func() {
			if node.probe(ctx, c) {
				well.Do(n.markReady)
			}
		})
	}
	asked.Wait()
	well.Do(n.markReady)
}

func (n *nodePool) markReady() {
	select {
	case <-n.ready:
	default:
		close(n.ready)
	}
}

func (n *clusterNode) probe(ctx context.Context, c *Client) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.server+"/health/ready", http.NoBody)
	if err != nil {
		return false
	}
	req.Header.Set("User-Agent", c.userAgent)
	began := time.Now()
	resp, err := c.http.Do(req)
	if err == nil {
		_, err = c.readBody(resp)
		_ = resp.Body.Close() // the body has already been read
	}
	if err != nil || resp.StatusCode != http.StatusOK {
		n.cooldownUntil.Store(c.now().Add(nodeCooldown).UnixNano())
		return false
	}
	n.latency.Store(int64(max(time.Since(began), 1)))
	n.cooldownUntil.Store(0)
	return true
}

// failOver reports whether a failed request can be retried immediately on another node. If the error means that the
// node is not serving, failOver also marks the node to be avoided for nodeCooldown.
func (c *Client) failOver(node *clusterNode, failed error) bool {
	if node == nil || !isNodeFailure(failed) {
		return false
	}
	now := c.now()
	node.cooldownUntil.Store(now.Add(nodeCooldown).UnixNano())
	return c.nodes.best(now).cooldownUntil.Load() <= now.UnixNano()
}

// isNodeFailure reports whether an error means that a node is not serving. A rate limit does not count: it applies to
// all nodes.
func isNodeFailure(err error) bool {
	if connect, ok := errors.AsType[*ConnectError](err); ok {
		return !errors.Is(connect.Err, context.Canceled)
	}
	apiErr, ok := errors.AsType[*Error](err)
	return ok && (apiErr.Status == http.StatusBadGateway || apiErr.Status == http.StatusServiceUnavailable || apiErr.Status == http.StatusGatewayTimeout)
}
