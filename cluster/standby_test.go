package cluster

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// standbyNode is the number of the standby in newStandbyCluster.
const standbyNode = 9

// newStandbyCluster returns a cluster with the given number of voters, and its standby.
func newStandbyCluster(t *testing.T, voters int) (*testCluster, *Node) {
	marks := map[string]string{nodeID(1): t.TempDir()}
	g := newTestClusterWith(t, voters, func(c *Config) {
		c.Standby, c.TrailingLogs = c.NodeID == nodeID(standbyNode), 4
		c.Outside = marks[c.NodeID]
	})
	leader := g.leader()
	mustPropose(t, leader, command.FinalizeVersion{Version: 4})
	standby := g.start(standbyNode, true)
	j := statetest.NewJoin(standbyNode, 2, statetest.ExpiryTime)
	j.Join.Node, j.Join.CommandVersion, j.Join.Standby = nodeID(standbyNode), command.LatestVersion(), true
	invite := statetest.NewJoinInvitation(standbyNode, 1, statetest.ExpiryTime)
	approve := statetest.JoinDecision(&j.Join, true, 3)
	invite.Invitation.CreatedBy, approve.By = "", "appliance" // the seed has no operator
	mustPropose(t, leader, invite, j, approve, command.CompleteJoin{ID: j.Join.ID, At: 4})
	eventually(t, "the standby replicates", standby.Replicating)
	return g, standby
}

// standbyStatus returns the leader's view of the standby.
func (g *testCluster) standbyStatus() entity.NodeStatus {
	nodes := g.leader().Nodes(testContext(g.t))
	return nodes[len(nodes)-1]
}

// The tests in this file run in virtual time, so their sleeps and durations are exact.

func TestStandbyDelaysNothing(t *testing.T) {
	testenv.Slow(t)
	for _, voters := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			g, standby := newStandbyCluster(t, voters)
			time.Sleep(2 * fence.ShortLease)
			leader := g.leader()
			if got := countVoters(leader.servers()); got != voters || standby.Lease() != 0 {
				t.Fatalf("%d voters, want %d; the standby's lease is %d", got, voters, standby.Lease())
			}
			if unlimited := leader.Lease() == math.MaxInt64; unlimited != (voters == 1) {
				t.Fatalf("with %d voters, the leader's lease is %d", voters, leader.Lease())
			}
			if err := leader.serveRefresh(standby.cfg.NodeID, refreshRequest{}); err == nil {
				t.Fatal("the leader accepted a lease renewal from the standby")
			}
			if s := g.standbyStatus(); !s.Standby || !s.Healthy || s.Voter || !s.LagKnown || s.LagMillis > 500 {
				t.Fatalf("status %+v", s)
			}

			g.net.Isolate(standby.cfg.NodeID)
			leader.fence.Restored(leader.View().Applied()) // as after a restart: every peer may have just renewed its lease
			leader.renewSoloLease()
			revoke := command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled}
			if out, err := leader.Propose(testContext(t), revoke); err != nil || out.Fenced > fence.ShortLease/4 {
				t.Fatalf("revocation: %+v, %v", out, err)
			}
			time.Sleep(5 * time.Second)
			began := time.Now()
			s := g.standbyStatus()
			if s.Reachable || !s.LagKnown || s.LagEntries == 0 || s.LagMillis < 2000 || s.LagMillis > 6000 {
				t.Fatalf("status while partitioned %+v", s)
			}
			if took := time.Since(began); took >= rpcTimeout || !leader.StandbyUnreachable(s.ID) {
				t.Fatalf("the status took %v", took)
			}
			if own := standby.Status(); !own.Standby || own.Healthy || own.Leader || !leader.Status().Healthy {
				t.Fatalf("the standby reports %+v, and the leader %+v", own, leader.Status())
			}
		})
	}
}

// TestStandbyRestart starts a standby while the primary is down, and lets it catch up from a snapshot.
func TestStandbyRestart(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g, standby := newStandbyCluster(t, 1)
		primary := g.leader()
		g.stop(standby)
		for range 10 {
			mustPropose(t, primary, statetest.LeaseOne)
		}
		if err := primary.Snapshot(); err != nil {
			t.Fatal(err)
		}
		g.stop(primary)

		g.adapt = func(c *Config) {
			c.Standby = c.NodeID == nodeID(standbyNode)
			c.Seeds = []entity.Member{member(nodeID(1))}
		}
		standby = g.start(standbyNode, false)
		time.Sleep(2 * fence.ShortLease)
		if s := standby.Status(); !s.Standby || s.Healthy || s.Leader || s.Voteless != "" {
			t.Fatalf("without a primary: %+v", s)
		}
		primary = g.start(1, false)
		g.awaitReady(standby)
		eventually(t, "the primary has an unlimited lease", func() bool { return primary.Lease() == math.MaxInt64 })
		if list, err := standby.storage.Snapshots().List(); err != nil || len(list) == 0 || !standby.Replicating() {
			t.Fatalf("the standby did not install a snapshot: %+v", standby.Status())
		}
		g.assertEqualDigests()
	})
}

// TestStandbyFindsLeaderWithoutSavedRole restarts a standby without Config.Standby, as after a crash, once a node that it
// does not know has become the leader.
func TestStandbyFindsLeaderWithoutSavedRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, standby := newStandbyCluster(t, 1)
		eventually(t, "the standby has the configuration", standby.isNonvoter)
		if standby.storage.Newest() != nil {
			t.Fatal("a snapshot would supply the role")
		}
		g.stop(standby)

		newcomer := g.join(2)
		g.awaitVoters(2)
		if err := newcomer.TransferLeadership(testContext(t), newcomer.cfg.NodeID); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the new node leads", newcomer.isLeader)

		g.adapt = func(c *Config) { c.Seeds = []entity.Member{member(nodeID(1))} }
		standby = g.start(standbyNode, false)

		eventually(t, "the standby replicates", standby.Replicating)
	})
}

// TestStandbyChangesRole swaps the roles of a single primary and its standby.
func TestStandbyChangesRole(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g, standby := newStandbyCluster(t, 1)
		primary := g.leader()
		mustPropose(t, primary, command.SetStandby{Members: []string{standby.cfg.NodeID}})
		g.awaitVoters(2)
		if primary.Lease() == math.MaxInt64 {
			t.Fatal("one of two voters has an unlimited lease")
		}
		mustPropose(t, primary, command.SetStandby{Members: []string{primary.cfg.NodeID}, Standby: true})
		eventually(t, "the roles are swapped", func() bool {
			return standby.Lease() == math.MaxInt64 && primary.Replicating() && !primary.isVoter(primary.cfg.NodeID)
		})
		if !primary.Expired(primary.Lease()) {
			t.Fatal("the demoted node has a lease")
		}
		g.assertEqualDigests()
	})
}

// TestRolledBackPrimaryDoesNotStart checks that a single primary does not overwrite the newer log of its standby.
func TestRolledBackPrimaryDoesNotStart(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g, _ := newStandbyCluster(t, 1)
		primary := g.leader()
		g.crash(primary)
		copied := copyDir(t, primary.cfg.Dir)
		primary = g.start(1, false)
		g.awaitReady(primary)
		mustPropose(t, primary, statetest.LeaseOne)
		g.assertEqualDigests()
		g.crash(primary)
		g.rollBack(primary, copied)
		for range 2 { // a failed start must not erase the evidence
			cfg := g.configOf(primary)
			cfg.Network = g.net.Port(cfg.NodeID)
			if err := openFails(t, cfg); !errors.Is(err, errRolledBackPrimary) {
				t.Fatalf("Open: got %v, want errRolledBackPrimary", err)
			}
		}
	})
}

// TestDistantStandbyCatchesUp checks that a standby receives more than one Raft batch per round trip.
func TestDistantStandbyCatchesUp(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g, standby := newStandbyCluster(t, 1)
		primary := g.leader()
		const oneWay, batches = 25 * time.Millisecond, 12
		g.net.Delay(oneWay)
		defer func() { // synctest panics if a delayed message outlives the test
			g.net.Delay(0)
			time.Sleep(2 * oneWay)
		}()
		for range batches * raftBatch { // takes no virtual time
			mustPropose(t, primary, statetest.LeaseOne)
		}
		began, last := time.Now(), primary.View().Applied()
		if err := standby.fence.WaitApplied(testContext(t), last); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took >= batches*2*oneWay {
			t.Fatalf("catching up took %v", took)
		}
		g.assertEqualDigests()
	})
}

func TestLagTracker(t *testing.T) {
	var tracker lagTracker
	start := time.Unix(0, 0)
	at := func(seconds uint64) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	const last = 3 * maxLagSamples
	for i := uint64(1); i <= last; i++ {
		tracker.sample(10*i, at(i))
	}
	if len(tracker.samples) > maxLagSamples {
		t.Fatalf("%d samples", len(tracker.samples))
	}
	for _, step := range []struct {
		name      string
		reachable bool
		applied   uint64
		known     bool
		entries   uint64
		millis    int64
	}{
		{"never reported", false, 0, false, 0, 0},
		{"up to date", true, 10 * last, true, 0, 0},
		{"behind", true, 10*last - 25, true, 25, 2000},
		{"unreachable after a report", false, 0, true, 25, 2000},
		{"empty", true, 0, true, 10 * last, (last - 1) * 1000},
	} {
		s := tracker.observe(entity.NodeStatus{Reachable: step.reachable, Applied: step.applied}, 10*last, at(last))
		if s.LagKnown != step.known || s.LagEntries != step.entries || s.LagMillis != step.millis {
			t.Errorf("%s: got %+v, want LagKnown %t, %d entries, %d ms",
				step.name, s, step.known, step.entries, step.millis)
		}
	}
}
