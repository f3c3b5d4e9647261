package cluster

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
)

// BenchmarkComparison reports the share of one core that digest comparisons take on a node with 100,000 key versions.
// It measures the CPU time of whole comparisons among three nodes, including peer RPCs, garbage collection and the
// cluster's idle work meanwhile. It divides a third of that by compareInterval, the shortest pause between comparisons.
func BenchmarkComparison(b *testing.B) {
	const contexts, each, writers, nodes = 1000, 100, 100, 3
	g := newTestClusterWith(b, 1, func(c *Config) { c.ElectionTimeout = 2 * time.Second })
	leader := g.leader()
	eventually(b, "single-node mode", leader.solo.Load) // it stores no command outcomes
	var fill sync.WaitGroup
	for w := range writers {
		fill.Go(func() {
			for i := w; i < contexts; i += writers {
				name := fmt.Sprintf("context-%d", i)
				var c command.Command = statetest.NewContext("ten-a", name, statetest.KeyID(name, 1))
				for v := 2; v <= each+1; v++ {
					if _, err := leader.Propose(b.Context(), c); err != nil {
						b.Error(err)
						return
					}
					c = command.RotateContext{Version: statetest.NewVersion("ten-a", name, uint32(v), statetest.KeyID(name, v))}
				}
			}
		})
	}
	fill.Wait()
	if err := leader.Snapshot(); err != nil {
		b.Fatal(err)
	}
	for i := 2; i <= nodes; i++ {
		g.join(i)
		g.awaitVoters(i)
	}
	g.awaitAgreement()
	cpu := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	began := cpu()
	for b.Loop() {
		g.awaitAgreement()
	}
	perNode := (cpu() - began).Seconds() / nodes / float64(b.N)
	b.ReportMetric(1000*perNode, "cpu-ms/node")
	b.ReportMetric(100*perNode/compareInterval.Seconds(), "%core")
}
