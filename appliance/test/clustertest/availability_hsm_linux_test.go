//go:build availability

package clustertest

import (
	"net/http"
	"testing"
	"time"

	"cryptoserve/appliance/config"
)

const (
	hsmOutage        = 10 * time.Minute
	peerInterruption = 4 * time.Second
)

// benchmarkHSMOutage takes the HSM from all nodes at once, and interrupts the peer network halfway through. It reports
// the failed seconds as the other rows do. It then waits for the end of the grace period, after which nothing may decrypt.
func benchmarkHSMOutage(b *testing.B, s *site) {
	ctx, nodes := b.Context(), s.cluster.Nodes()
	leader, err := s.cluster.Leader(ctx)
	noError(b, err)

	// Each node has its own key cache.
	for _, n := range nodes {
		noError(b, forEach(s.newClients(b, n), func(c *loadClient) error { return c.send(ctx) }))
	}

	t := &trial{site: s, targets: targets{used: leader}, clients: s.newClients(b, leader)}
	stop := startLoad(ctx, t.clients...)
	defer stop()
	time.Sleep(margin)
	noError(b, forEach(t.clients, (*loadClient).checkStart))

	t.began = time.Now()
	noError(b, forEach(nodes, func(n *Node) error { return removeHSM(n.TokenDir) }))
	time.Sleep(hsmOutage / 2)

	interruption := dropPackets(1, nodes...)
	noError(b, interruption.inject())
	time.Sleep(peerInterruption)
	noError(b, forEach(nodes, droppedPackets))
	noError(b, interruption.undo(ctx))

	time.Sleep(time.Until(t.began.Add(hsmOutage)))
	stop()
	b.ReportMetric(0, "ns/op")
	for client, seconds := range t.failedSeconds(b) {
		b.ReportMetric(float64(seconds), client+"-s")
	}

	const detection = 15 * time.Second
	time.Sleep(time.Until(t.began.Add(config.InitialGrace + detection)))
	decrypt := func(n *Node) Response {
		return s.direct.Do(ctx, http.MethodPost, apiURL(n)+"/v1/transit/decrypt/orders", s.token, s.decryption)
	}
	for _, n := range nodes {
		if reply := decrypt(n); reply.Status != http.StatusServiceUnavailable {
			b.Errorf("%s after the grace period: got %s, want status 503", n.Name, reply.detail())
		}
	}

	noError(b, forEach(nodes, func(n *Node) error { return restoreHSM(n.TokenDir) }))
	noError(b, s.cluster.Settle(ctx))
	noError(b, forEach(nodes, func(n *Node) error { return decrypt(n).failure() }))
	noError(b, forEach(nodes, neverExited))
}
