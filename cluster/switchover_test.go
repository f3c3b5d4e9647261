package cluster

import (
	"testing"
	"testing/synctest"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// TestInvariant04DemotedNode demotes a partitioned voter, which therefore keeps serving until its lease expires.
func TestInvariant04DemotedNode(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g, standby := newStandbyCluster(t, 2)
		leader, demoted := g.leader(), g.nodes[nodeID(1)]
		if demoted == leader {
			demoted = g.nodes[nodeID(2)]
		}
		mustPropose(t, leader, command.SetStandby{Members: []string{standby.cfg.NodeID}})
		g.awaitVoters(3)
		g.net.Isolate(demoted.cfg.NodeID)
		mustPropose(t, leader, command.SetStandby{Members: []string{demoted.cfg.NodeID}, Standby: true})
		if demoted.Expired(demoted.Lease()) {
			t.Fatal("the lease expired before the revocation")
		}
		mustPropose(t, leader,
			command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled})
		if !demoted.Expired(demoted.Lease()) {
			t.Fatal("the revocation returned while the demoted node still had a lease")
		}
	})
}
