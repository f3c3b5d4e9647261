package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Handler handles peer RPCs.
type Handler = func(ctx context.Context, from, method string, request []byte) ([]byte, error)

var errPartitioned = errors.New("clustertest: the nodes cannot reach each other")

// Network connects Ports. It is safe for concurrent use.
type Network struct {
	mu           sync.Mutex
	random       *rand.Rand
	ports        map[string]*Port
	partitioned  map[[2]string]bool // from, to
	delay        time.Duration
	mangle       float64
	dropResponse func(from, to, method string) bool
}

// New returns an empty network. seed determines the injected duplicates and delays.
func New(seed uint64) *Network {
	return &Network{
		random: rand.New(rand.NewPCG(seed, 1)), //nolint:gosec // tests must be reproducible
		ports:  map[string]*Port{}, partitioned: map[[2]string]bool{},
	}
}

// Port returns a new port for a node and closes the previous one, as a process restart would.
func (n *Network) Port(node string) *Port {
	p := &Port{network: n, node: node, accepted: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	old := n.ports[node]
	n.ports[node] = p
	n.mu.Unlock()
	if old != nil {
		old.Kill()
	}
	return p
}

// Partition silently drops all traffic between two nodes.
func (n *Network) Partition(a, b string) {
	n.PartitionOneWay(a, b)
	n.PartitionOneWay(b, a)
}

// PartitionOneWay silently drops all traffic from one node to another.
func (n *Network) PartitionOneWay(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.partitioned[[2]string{from, to}] = true
}

// Isolate partitions a node from all others.
func (n *Network) Isolate(node string) {
	n.mu.Lock()
	var others []string
	for id := range n.ports {
		if id != node {
			others = append(others, id)
		}
	}
	n.mu.Unlock()
	for _, o := range others {
		n.Partition(node, o)
	}
}

// Heal removes all partitions. Connections that lost data stay broken.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.partitioned)
}

// Delay delays every message by d.
func (n *Network) Delay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = d
}

// Mangle reorders and duplicates RPCs. It delays every call by up to 5 ms. It also repeats the given fraction of calls,
// up to 50 ms later.
func (n *Network) Mangle(part float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mangle = part
}

// DropResponses drops the response of each executed call for which f returns true; nil disables it.
func (n *Network) DropResponses(f func(from, to, method string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropResponse = f
}

func (n *Network) isPartitioned(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.partitioned[[2]string{from, to}]
}

func (n *Network) port(node string) *Port {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ports[node]
}

func (n *Network) currentDelay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.delay
}

// drawFaults returns a call's delay, whether it is duplicated, and the duplicate's delay.
func (n *Network) drawFaults() (hold time.Duration, twice bool, later time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	hold = n.delay
	if n.mangle == 0 {
		return hold, false, 0
	}
	hold += time.Duration(n.random.Int64N(int64(5 * time.Millisecond)))
	return hold, n.random.Float64() < n.mangle, time.Duration(n.random.Int64N(int64(50 * time.Millisecond)))
}

// Port is one node's endpoint on the Network.
type Port struct {
	network  *Network
	node     string
	accepted chan net.Conn

	mu      sync.Mutex
	handler Handler
	allow   func(node string) bool
	conns   map[*conn]struct{}
	closed  chan struct{}
	once    sync.Once
}

// Allow makes the port reject nodes for which f returns false.
func (p *Port) Allow(f func(node string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allow = f
}

func (p *Port) allows(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.allow == nil || p.allow(node)
}

// Kill closes the port as a process crash would.
func (p *Port) Kill() {
	p.once.Do(func() { close(p.closed) })
	p.drop(func(*conn) bool { return true })
	p.Handle(nil)
}

// Handle sets the handler for peer RPCs.
func (p *Port) Handle(h func(ctx context.Context, from, method string, request []byte) ([]byte, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handler = h
}

// Drop closes the connections with a node.
func (p *Port) Drop(node string) { p.drop(func(c *conn) bool { return c.to == node }) }

// Recheck closes the connections with nodes that Allow rejects.
func (p *Port) Recheck() { p.drop(func(c *conn) bool { return !p.allows(c.to) }) }

// MeasureSkew returns zero, because all nodes share the clock of this process.
func (*Port) MeasureSkew(context.Context, string, string) (time.Duration, error) { return 0, nil }

func (p *Port) drop(which func(*conn) bool) {
	p.mu.Lock()
	var all []*conn
	for c := range p.conns {
		all = append(all, c)
	}
	p.mu.Unlock()
	for _, c := range all {
		if which(c) {
			_ = c.Close()
		}
	}
}

// Call sends a peer RPC.
func (p *Port) Call(ctx context.Context, node, _, method string, request []byte) ([]byte, error) {
	n := p.network
	hold, twice, later := n.drawFaults()
	if err := sleep(ctx, hold); err != nil {
		return nil, err
	}
	if p.isClosed() || n.isPartitioned(p.node, node) {
		<-ctx.Done()
		return nil, fmt.Errorf("%w: %w", errPartitioned, ctx.Err())
	}
	other := n.port(node)
	if other == nil || other.isClosed() || !other.allows(p.node) || !p.allows(node) {
		return nil, fmt.Errorf("clustertest: node %s is unreachable", node)
	}
	other.mu.Lock()
	handler := other.handler
	other.mu.Unlock()
	if handler == nil {
		return nil, fmt.Errorf("clustertest: node %s is not ready", node)
	}
	if twice {
		go func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
			defer cancel()
			_ = sleep(ctx, later)
			_, _ = handler(ctx, p.node, method, request)
		}()
	}
	type answer struct {
		b   []byte
		err error
	}
	answered := make(chan answer, 1)
	go func() {
		b, err := handler(ctx, p.node, method, request)
		answered <- answer{b, err}
	}()
	select {
	case a := <-answered:
		n.mu.Lock()
		lose := n.dropResponse
		n.mu.Unlock()
		if n.isPartitioned(node, p.node) || other.isClosed() || lose != nil && lose(p.node, node, method) {
			<-ctx.Done()
			return nil, fmt.Errorf("%w: %w", errPartitioned, ctx.Err())
		}
		if a.err != nil {
			return nil, fmt.Errorf("clustertest: node %s: %w", node, a.err)
		}
		return a.b, sleep(ctx, n.currentDelay())
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *Port) isClosed() bool {
	select {
	case <-p.closed:
		return true
	default:
		return false
	}
}

// Streams returns the stream layer for Raft. Closing it closes the port's streams.
func (p *Port) Streams() raft.StreamLayer { return &streams{p, make(chan struct{}), &sync.Once{}} }

type streams struct {
	port *Port
	done chan struct{}
	once *sync.Once
}

func (s *streams) Accept() (net.Conn, error) {
	select {
	case c := <-s.port.accepted:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	case <-s.port.closed:
		return nil, net.ErrClosed
	}
}

func (s *streams) Close() error {
	s.once.Do(func() { close(s.done) })
	s.port.drop(func(*conn) bool { return true })
	return nil
}

func (s *streams) Addr() net.Addr { return addr(s.port.node) }

type addr string

func (addr) Network() string  { return "memory" }
func (a addr) String() string { return string(a) }

// Dial opens a stream to NODE@ADDRESS.
func (s *streams) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, _, _ := strings.Cut(string(address), "@")
	p, n := s.port, s.port.network
	limit := time.NewTimer(timeout)
	defer limit.Stop()
	if p.isClosed() {
		return nil, net.ErrClosed
	}
	if n.isPartitioned(p.node, node) || n.isPartitioned(node, p.node) {
		select {
		case <-limit.C:
		case <-s.done:
		case <-p.closed:
		}
		return nil, errPartitioned
	}
	other := n.port(node)
	if other == nil || other.isClosed() || !other.allows(p.node) || !p.allows(node) {
		return nil, fmt.Errorf("clustertest: node %s is unreachable", node)
	}
	a, b := net.Pipe()
	mine, theirs := p.conn(a, node), other.conn(b, p.node)
	select {
	case other.accepted <- theirs:
		return mine, nil
	case <-limit.C:
	case <-other.closed:
	case <-p.closed:
	}
	_ = mine.Close()
	_ = theirs.Close()
	return nil, fmt.Errorf("clustertest: node %s is unreachable", node)
}

// conn is one end of a stream.
type conn struct {
	net.Conn
	port *Port
	to   string
	mu   sync.Mutex
	lost bool
}

func (p *Port) conn(c net.Conn, to string) *conn {
	wrapped := &conn{Conn: c, port: p, to: to}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		p.conns = map[*conn]struct{}{}
	}
	p.conns[wrapped] = struct{}{}
	return wrapped
}

// Write sends b. After a partition, it silently drops b and all later writes.
func (c *conn) Write(b []byte) (int, error) {
	if d := c.port.network.currentDelay(); d > 0 {
		time.Sleep(d)
	}
	c.mu.Lock()
	c.lost = c.lost || c.port.network.isPartitioned(c.port.node, c.to)
	lost := c.lost
	c.mu.Unlock()
	if lost {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c)
	c.port.mu.Unlock()
	return c.Conn.Close()
}
