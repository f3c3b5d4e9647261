package cluster

import (
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

// historyOfWrite writes through a node, and returns the ID of the history that stamped the write.
func historyOfWrite(t *testing.T, n *Node, tenant string) uint64 {
	t.Helper()
	mustPropose(t, n, statetest.NewTenant(tenant))
	return n.View().Tenant(tenant).Record().Stamps.Born.History
}

// coldStart crashes all nodes and starts them again.
func (g *testCluster) coldStart(size int) {
	g.t.Helper()
	for i := 1; i <= size; i++ {
		g.crash(g.nodes[nodeID(i)])
	}
	for i := 1; i <= size; i++ {
		g.start(i, false)
	}
	for i := 1; i <= size; i++ {
		g.awaitReady(g.nodes[nodeID(i)])
	}
}

func TestInvariant16ColdStartRenewsTheHistory(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			g := seededCluster(t, size)
			mustPropose(t, g.leader(), command.FinalizeVersion{Version: 6})
			released := historyOfWrite(t, g.leader(), "ten-1")
			g.coldStart(size)
			if historyOfWrite(t, g.leader(), "ten-2") != released {
				t.Error("the history changed before protocol version 7")
			}

			mustPropose(t, g.leader(), command.FinalizeVersion{Version: 7})
			upgraded := historyOfWrite(t, g.leader(), "ten-3")
			if upgraded == released {
				t.Error("finalizing protocol version 7 did not renew the history")
			}

			g.coldStart(size)
			if historyOfWrite(t, g.nodes[nodeID(size)], "ten-4") == upgraded {
				t.Errorf("a cold start of %d nodes did not renew the history", size)
			}
			if v := g.leader().View(); v.Recovery() != 0 || !v.HasHistory(released) || !v.HasHistory(upgraded) {
				t.Errorf("got the past %+v, want all histories and no recovery", v.Past())
			}
		})
	}
}

func TestFailoverKeepsTheHistory(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := seededCluster(t, 3)
		mustPropose(t, g.leader(), command.FinalizeVersion{Version: 7})
		g.coldStart(3)
		for _, n := range g.nodes {
			eventually(t, "the node has noted its lease", n.renewal.warm.Load)
		}

		before := historyOfWrite(t, g.leader(), "ten-1")
		g.crash(g.leader())
		if historyOfWrite(t, g.leader(), "ten-2") != before {
			t.Error("a failover renewed the history, which would end a running restore")
		}
	})
}
