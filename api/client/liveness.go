package client

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	// slowAfter is how long an attempt runs before the client probes its node, and the interval between further probes.
	slowAfter = 200 * time.Millisecond
	// overdueFactor times slowAfter is how long an attempt runs before new calls prefer another node. Otherwise they would
	// pile up until the node reports its stall, and all need a new connection at that moment.
	overdueFactor = 4
	// livenessTimeout bounds a liveness probe. The probe may need a TCP and a TLS handshake, so a distant node gets
	// livenessRoundTrips times its measured latency if that is longer.
	livenessTimeout    = 400 * time.Millisecond
	livenessRoundTrips = 4
)

// errUnresponsive is the error of an attempt on a node that failed a liveness probe.
var errUnresponsive = errors.New("the node did not respond to a liveness probe")

// errNotServing is the error of an attempt on a node that responded to a liveness probe, but is not ready.
var errNotServing = errors.New("the node has stopped serving")

// livenessProbe is one request for /health/ready, whose result is shared by all slow calls on a node.
type livenessProbe struct {
	done  chan struct{}
	err   error     // nil, errUnresponsive or errNotServing; valid once done is closed
	ended time.Time // zero while in flight; guarded by nodePool.mu
}

// probeLiveness returns the node's liveness probe that is in flight or has just ended, or else starts one. A node
// that does not respond, or that reports that it is not serving, is marked as down.
func (p *nodePool) probeLiveness(c *Client, node *clusterNode) *livenessProbe {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := node.liveness; last != nil && (last.ended.IsZero() || time.Since(last.ended) < p.slowAfter/2) {
		return last
	}
	probe := &livenessProbe{done: make(chan struct{})}
	node.liveness = probe
	timeout := max(p.livenessTimeout, min(livenessRoundTrips*node.latency, readinessTimeout))
	go func() {
		defer close(probe.done)

		status, err := c.probe(node, timeout)
		switch {
		case err != nil:
			probe.err = errUnresponsive
			p.markDown(node, err)
		case status == http.StatusServiceUnavailable:
			probe.err = errNotServing
			p.markDown(node, errNotServing)
		}

		p.mu.Lock()
		defer p.mu.Unlock()
		probe.ended = time.Now()
	}()
	return probe
}

// reasonToLeave waits for a liveness probe. It returns the probe's error if another node is up, and nil otherwise.
func (p *nodePool) reasonToLeave(ctx context.Context, c *Client, node *clusterNode) error {
	probe := p.probeLiveness(c, node)
	select {
	case <-probe.done:
	case <-ctx.Done():
		return nil
	}

	p.startDueProbes(c) // if all nodes are down, this call may be the only one that can notice a recovery
	if !p.hasAlternative(node) {
		return nil
	}
	return probe.err
}

// nodeWatch probes a node for as long as an attempt on it is slow. It cancels the attempt if the node fails a probe,
// another node is up, and the attempt may be abandoned. An attempt that ends within slowAfter costs only a timer.
type nodeWatch struct {
	client *Client
	node   *clusterNode // may be nil
	// last is set for the last attempt of a call, which is never abandoned. Other attempts may be abandoned until the
	// request is sent, or at any time if abandonSent is set.
	last, abandonSent bool
	// patient attempts are abandoned only on an unresponsive node. One that is not serving may still complete the request.
	patient bool
	// brief attempts are expected to return immediately, so they can be overdue.
	brief bool

	connectionTrace
	timer   *time.Timer
	stopped atomic.Bool // by stop, or by abandoning the attempt
	reason  error       // why the attempt was abandoned; written before stopped
}

// start begins to watch the attempt that runs under ctx, and returns the context for its request. The caller must call
// stop.
func (w *nodeWatch) start(ctx context.Context, cancel func()) context.Context {
	if w.node != nil && w.client.nodes.several() {
		w.timer = time.AfterFunc(w.client.nodes.slowAfter, func() { w.run(ctx, cancel) })
	}
	return w.attach(ctx)
}

func (w *nodeWatch) run(ctx context.Context, cancel func()) {
	p := w.client.nodes
	if w.brief {
		go p.avoidWhileOverdue(ctx, w.node)
	}

	for !w.stopped.Load() {
		w.reason = p.reasonToLeave(ctx, w.client, w.node)
		if w.reason != nil && w.mayAbandon(w.reason) && w.stopped.CompareAndSwap(false, true) {
			cancel()
			return
		}
		select {
		case <-time.After(p.slowAfter):
		case <-ctx.Done():
			return
		}
	}
}

// avoidWhileOverdue counts a slow attempt against its node, from when it is overdue until it ends and ctx is canceled.
func (p *nodePool) avoidWhileOverdue(ctx context.Context, node *clusterNode) {
	count := func(attempts int) {
		p.mu.Lock()
		defer p.mu.Unlock()

		node.overdue += attempts
		p.update()
	}

	select {
	case <-time.After((overdueFactor - 1) * p.slowAfter):
	case <-ctx.Done():
		return
	}

	count(1)
	<-ctx.Done()
	count(-1)
}

func (w *nodeWatch) mayAbandon(reason error) bool {
	switch {
	case w.last:
		return false
	case w.patient && errors.Is(reason, errNotServing):
		return false
	default:
		return w.abandonSent || !w.sent.Load()
	}
}

// stop ends the watch and reports whether it abandoned the attempt. result is the attempt's error.
func (w *nodeWatch) stop(ctx context.Context, result error) (abandoned bool) {
	interrupted := result != nil && ctx.Err() != nil && wraps[*ConnectError](result)
	if interrupted {
		w.client.retireConnection(w.node, &w.connectionTrace)
	}

	if w.timer == nil {
		return false
	}
	w.timer.Stop()
	if w.stopped.Swap(true) {
		return true
	}
	// A caller whose deadlines are shorter than slowAfter would otherwise stay on an unresponsive node.
	if interrupted {
		w.client.nodes.probeLiveness(w.client, w.node)
	}
	return false
}
