package appliance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/peers"
	"cryptoserve/appliance/internal/tlscheck"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/service/compliance"
)

// probeTimeout bounds the TLS handshakes with one server. It is shorter than the engine's wait for a node's report.
const probeTimeout = 5 * time.Second

// fipsNodes implements compliance.FIPSNodes.
type fipsNodes struct {
	*peers.Service
	node *node
}

// CheckHost reports whether this node could start in FIPS mode, and which of its TLS peers would then fail.
func (f fipsNodes) CheckHost(ctx context.Context, q compliance.FIPSQuery) (issues []inventory.Issue, failed []string) {
	if _, err := host.CheckFIPSAfterRestart(algs.Enabled, q.ValidatedOnly); err != nil {
		problem, fix, _ := strings.Cut(err.Error(), "; ")
		issues = append(issues, inventory.Issue{
			Kind: inventory.KindNode, Name: "cryptoserved", Problem: "startup fails: " + problem, Fix: fix,
		})
	}
	connection := func(name, fails string, p tlscheck.Problem) {
		issues = append(issues, inventory.Issue{Kind: inventory.KindConnection, Name: name, Problem: fails + p.What, Fix: p.Fix})
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var mu sync.Mutex
	var probes sync.WaitGroup
	for _, e := range f.node.config().TLSEndpoints() {
		probes.Go(func() {
			problem, err := tlscheck.Probe(ctx, &e)
			mu.Lock()
			defer mu.Unlock()
			if name := e.Name + " at " + e.Address; err != nil {
				failed = append(failed, fmt.Sprintf("%s: %v", name, err))
			} else if problem.What != "" {
				connection(name, "the node cannot connect: ", problem)
			}
		})
	}
	probes.Wait()
	clients, complete := f.node.tlsClients.Since(q.Since)
	for _, c := range clients {
		seen := time.UnixMilli(c.At).UTC().Format(time.RFC3339)
		connection("client "+c.Event.Host, "the client, last seen "+seen+", cannot connect: ", c.Event.Problem)
	}
	if !complete {
		failed = append(failed, "it saw too many TLS clients to remember them all; check a shorter period")
	}
	slices.SortFunc(issues, inventory.Compare)
	slices.Sort(failed)
	return issues, failed
}

func (n *node) rememberTLSClient(c tlscheck.Client) { n.tlsClients.Add(c, host.Now().UnixMilli()) }
