package cluster

import (
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/clustertest"
	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// testCluster is a cluster of nodes in this process.
type testCluster struct {
	t     testing.TB
	net   *clustertest.Network
	dir   string
	nodes map[string]*Node
	adapt func(*Config) // applied to each node's configuration at startup
}

func nodeID(i int) string { return fmt.Sprintf("node-%d", i) }

func member(id string) entity.Member {
	m := statetest.NewMember(id).Member
	m.CommandVersion = command.LatestVersion()
	return m
}

// newTestCluster returns a cluster of size voters, populated with statetest.Seed.
func newTestCluster(t testing.TB, size int) *testCluster {
	return newTestClusterWith(t, size, func(*Config) {})
}

func newTestClusterWith(t testing.TB, size int, adapt func(*Config)) *testCluster {
	t.Helper()
	g := &testCluster{t: t, net: clustertest.New(1), dir: t.TempDir(), nodes: map[string]*Node{}, adapt: adapt}
	first := g.start(1, false)
	g.awaitReady(first)
	eventually(t, "the first node is alone", first.solo.Load) // it can become ready earlier, with a regular lease

	mustPropose(t, first, statetest.Seed()...)
	mustPropose(t, first, command.AddMember{Member: member(nodeID(1))})
	for i := 2; i <= size; i++ {
		g.join(i)
	}
	g.awaitVoters(size)
	return g
}

func (g *testCluster) config(i int, join bool) Config {
	cfg := testConfig(g.t, filepath.Join(g.dir, nodeID(i)))
	cfg.NodeID, cfg.Join, cfg.promotionDelay = nodeID(i), join, time.Millisecond
	if !testing.Verbose() {
		cfg.Log = nil
	} else {
		cfg.Log = cfg.Log.With(slog.String("node", nodeID(i)))
	}
	for id := range g.nodes { // the appliance persists these in a file
		cfg.Seeds = append(cfg.Seeds, member(id))
	}
	g.adapt(&cfg)
	return cfg
}

// start starts or restarts node i.
func (g *testCluster) start(i int, join bool) *Node {
	g.t.Helper()
	cfg := g.config(i, join)
	port := g.net.Port(nodeID(i))
	cfg.Network = port
	n, err := Open(testContext(g.t), cfg)
	if err != nil {
		g.t.Fatal(err)
	}
	port.Allow(func(id string) bool { _, ok := n.Member(id); return ok })
	g.nodes[nodeID(i)] = n
	g.t.Cleanup(func() {
		port.Kill()
		_ = n.raft.Shutdown().Error() // skip the leadership transfer in Close; no peer is reachable
		if err := n.Close(); err != nil {
			g.t.Errorf("close %s: %v", nodeID(i), err)
		}
	})
	return n
}

// join starts node i and adds it to the cluster.
func (g *testCluster) join(i int) *Node {
	g.t.Helper()
	via := g.leader()
	n := g.start(i, true)
	g.completeJoin(via, i)
	return n
}

// completeJoin proposes the commands that invite, approve and add node i.
func (g *testCluster) completeJoin(via *Node, i int) {
	g.t.Helper()
	c, j := statetest.NewJoinInvitation(i, 1, statetest.ExpiryTime), statetest.NewJoin(i, 2, statetest.ExpiryTime)
	j.Join.Node, j.Join.Name, j.Join.CommandVersion = nodeID(i), nodeID(i), command.LatestVersion()
	approve := statetest.JoinDecision(&j.Join, true, 3)
	c.Invitation.CreatedBy, approve.By = "", "appliance" // the seed has no operator
	mustPropose(g.t, via, c, j, approve, command.CompleteJoin{ID: j.Join.ID, At: 4})
}

func (g *testCluster) awaitReady(n *Node) {
	g.t.Helper()
	if err := n.Ready(testContext(g.t)); err != nil {
		g.t.Fatal(err)
	}
}

// leader waits until exactly one running node is the leader and returns it.
func (g *testCluster) leader() *Node {
	g.t.Helper()
	var found *Node
	eventually(g.t, "one node leads", func() bool {
		found = nil
		for _, n := range g.nodes {
			if n.isLeader() && n.stoppedErr() == nil {
				if found != nil {
					return false
				}
				found = n
			}
		}
		return found != nil
	})
	return found
}

// follower returns a running node other than the leader.
func (g *testCluster) follower() *Node {
	g.t.Helper()
	leader := g.leader()
	for _, n := range g.nodes {
		if n != leader && n.stoppedErr() == nil {
			return n
		}
	}
	g.t.Fatal("there is no follower")
	return nil
}

// awaitVoters waits until the cluster has count voters and every running node holds a lease.
func (g *testCluster) awaitVoters(count int) {
	g.t.Helper()
	eventually(g.t, fmt.Sprintf("%d nodes have votes and leases", count), func() bool {
		for _, n := range g.nodes {
			if n.stoppedErr() != nil {
				continue
			}
			if countVoters(n.servers()) != count || n.Expired(n.Lease()) {
				return false
			}
		}
		return true
	})
}

// assertEqualDigests compares the digests of all nodes.
func (g *testCluster) assertEqualDigests() {
	g.t.Helper()
	digests := g.leader().Digests(testContext(g.t))
	for _, d := range digests {
		if d.Reason != "" || d.Applied != digests[0].Applied || d.Digest != digests[0].Digest {
			g.t.Fatalf("digests %+v", digests)
		}
	}
}

func TestThreeNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		follower := g.follower()
		out, err := follower.Propose(testContext(t), command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 7})
		if err != nil || out.Granted != 7 || out.Total != 7 || out.Fenced != 0 {
			t.Fatalf("usage lease: got %+v, %v, want Granted 7, Total 7 and no fence wait", out, err)
		}
		if follower.View().Tenant("ten-a").Version(statetest.KeyID("apple", 3)).Leased != 7 {
			t.Fatal("the view of the node that proposed does not show what was answered")
		}
		for _, n := range g.nodes {
			if err := n.Barrier(testContext(t)); err != nil {
				t.Fatal(err)
			}
			if n.View().Tenant("ten-a").Version(statetest.KeyID("apple", 3)).Leased != 7 {
				t.Fatal("a node is behind after a barrier")
			}
			if lease := n.Lease(); lease == math.MaxInt64 || n.Expired(lease) {
				t.Fatalf("the lease is %d", lease)
			}
		}
		out, err = follower.Propose(testContext(t), command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled})
		if err != nil || out.Fenced == 0 || out.Fenced > fence.ShortLease/2 {
			t.Fatalf("revocation: got %+v, %v, want a nonzero fence wait of at most %v", out, err, fence.ShortLease/2)
		}
		for _, n := range g.nodes {
			if n.View().Application("app-1").Status != entity.Disabled {
				t.Fatal("a node honours a right that was taken away")
			}
		}
		g.assertEqualDigests()
	})
}

// TestInvariant04CutOffNode revokes access while a follower is partitioned. The revocation must not return until the
// follower's lease has expired.
func TestInvariant04CutOffNode(t *testing.T) {
	key := entity.ClientKey{PublicKey: statetest.Fill(32, 1)}
	key.ID = entity.ClientKeyID(key.PublicKey)
	usable := func(n *Node) bool {
		app := n.View().Application("app-1")
		return app.Status == entity.Enabled && app.ClientKey(key.ID) != nil
	}
	for _, revocation := range []command.Command{
		command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled},
		command.RemoveClientKey{Tenant: "ten-a", Application: "app-1", Key: key.ID},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newTestCluster(t, 3)
			cut := g.follower()
			mustPropose(t, cut, command.FinalizeVersion{Version: 4},
				command.AddClientKey{Tenant: "ten-a", Application: "app-1", Key: key})
			g.net.Isolate(cut.cfg.NodeID)
			began := time.Now()
			out, err := g.leader().Propose(testContext(t), revocation)
			if err != nil || out.Fenced < time.Second {
				t.Fatalf("%T: got %+v, %v, want a fence wait of at least 1s", revocation, out, err)
			}
			for id, n := range g.nodes {
				if usable(n) != (n == cut) {
					t.Fatalf("%T: %s: key usable = %t", revocation, id, usable(n))
				}
			}
			if !cut.Expired(cut.Lease()) {
				t.Fatalf("%T: the partitioned node still has a lease", revocation)
			}
			if took := time.Since(began); took > fence.ShortLease+500*time.Millisecond {
				t.Fatalf("%T took %v", revocation, took)
			}
			g.net.Heal()
			g.awaitVoters(3)
			g.assertEqualDigests()
		})
	}
}

// TestLeaderFailover isolates the leader while a follower is proposing. Each proposal must be applied exactly once.
func TestLeaderFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		leader, follower := g.leader(), g.follower()
		const count = 200
		gone := make(chan struct{})
		for i := range count {
			if i == count/4 {
				go func() {
					defer close(gone)
					g.net.Isolate(leader.cfg.NodeID)
				}()
			}
			out, err := follower.Propose(testContext(t), command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1})
			if err != nil || out.Total != uint64(i+1) {
				t.Fatalf("proposal %d: %+v, %v", i, out, err)
			}
		}
		<-gone
		g.net.Heal()
		g.awaitVoters(3)
		g.assertEqualDigests()
	})
}
