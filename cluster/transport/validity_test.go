package transport

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"
)

// TestClockJumpClosesConnections checks that one call after a jump also closes the connections that it does not use.
func TestClockJumpClosesConnections(t *testing.T) {
	for _, jump := range []time.Duration{30 * time.Hour, -time.Hour} {
		var offset atomic.Int64
		w := newWorld(t)
		a := w.node("node_a", func(c *Config) {
			c.Now = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
		})
		b, c := w.node("node_b"), w.node("node_c")

		ctx := contextWithTimeout(t, testTimeout)
		for _, peer := range []Peer{b.peer, c.peer} {
			if _, err := a.Call(ctx, peer, "m", nil); err != nil {
				t.Fatal(err)
			}
		}

		offset.Store(int64(jump))
		_, err := a.Call(ctx, b.peer, "m", nil)
		if !errors.Is(err, ErrRefused) {
			t.Errorf("call after a jump of %v: got %v, want ErrRefused", jump, err)
		}
		if got, want := errors.Is(err, ErrPostdated), jump < 0; got != want {
			t.Errorf("ErrPostdated after a jump of %v = %t, want %t", jump, got, want)
		}
		if n := len(a.conns.list()); n != 0 {
			t.Errorf("%d connections after a jump of %v, want 0", n, jump)
		}
	}
}

// TestPostdatedCertificateClosesConnections renews a peer's certificate by a clock that is ahead. Only an outbound
// handshake may close the connections under its earlier certificate.
func TestPostdatedCertificateClosesConnections(t *testing.T) {
	w := newWorld(t)
	a, b := w.node("node_a"), w.node("node_b")
	ctx := contextWithTimeout(t, testTimeout)
	if _, err := b.Call(ctx, a.peer, "m", nil); err != nil {
		t.Fatal(err)
	}
	b.setCertificate(w.ca.issue(t, testCluster, "node_b", b.key, time.Now().Add(time.Hour)), nil)

	if _, err := b.connect(ctx, a.peer, protoNode); err == nil {
		t.Fatal("inbound handshake succeeded, want a rejection")
	}
	if n := len(a.conns.list()); n != 1 {
		t.Errorf("%d connections after the inbound handshake, want 1", n)
	}

	if _, err := a.Call(ctx, b.peer, "m", nil); !errors.Is(err, ErrRefused) {
		t.Errorf("outbound handshake: got %v, want ErrRefused", err)
	}
	if n := len(a.conns.list()); n != 0 {
		t.Errorf("%d connections after the outbound handshake, want 0", n)
	}
}
