package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestInvariant04StrangersOfABadMember seeds nodes with a member that the cluster never admitted. A seed is trusted
// only while the node may be behind, because the member that supplied it may have been removed since.
func TestInvariant04StrangersOfABadMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stranger := nodeID(9)
		g := newTestClusterWith(t, 3, func(cfg *Config) { cfg.Seeds = append(cfg.Seeds, member(stranger)) })
		n := g.follower()
		g.awaitReady(n)
		if _, ok := n.Member(stranger); ok {
			t.Error("a node that holds a lease takes one for a member that its state does not know")
		}
		if _, err := n.serve(testContext(t), stranger, methodStatus, mustMarshal(t, struct{}{})); err == nil {
			t.Error("a stranger's call is answered")
		}
		g.net.Isolate(n.cfg.NodeID)
		eventually(t, "its lease runs out", func() bool { return n.Expired(n.Lease()) })
		if _, ok := n.Member(stranger); !ok {
			t.Error("a node that is behind does not know whom it was told of")
		}
		g.net.Heal()
		g.awaitVoters(3)
	})
}

// TestInvariant04NoLongerAlone revokes access on a node that leaves solo mode between the start of the call and the log
// write. The call must wait for the other nodes' leases.
func TestInvariant04NoLongerAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leader atomic.Pointer[Node]
		g := newTestClusterWith(t, 3, func(cfg *Config) {
			cfg.wrapStores = func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) {
				return &faultyLogs{l, func(next func() error) error {
					if n := leader.Load(); n != nil {
						n.solo.Store(false) // as leaveSolo does
					}
					return next()
				}}, s
			}
		})
		cut, n := g.follower(), g.leader()
		g.net.Isolate(cut.cfg.NodeID)
		n.solo.Store(true)
		leader.Store(n)
		out, err := n.Propose(testContext(t), command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled})
		leader.Store(nil)
		if err != nil || out.Fenced == 0 {
			t.Fatalf("revocation: got %+v, %v, want success after a fence wait", out, err)
		}
		if cut.View().Application("app-1").Status != entity.Enabled || !cut.Expired(cut.Lease()) {
			t.Fatal("the node that is cut off has a lease, or was not cut off")
		}
		g.net.Heal()
		g.awaitVoters(3)
	})
}
