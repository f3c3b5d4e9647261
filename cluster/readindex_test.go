package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"cryptoserve/cluster/rollback"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
)

// withReadIndex runs a test on a cluster whose protocol version has the read index.
func withReadIndex(t *testing.T, test func(*testing.T, faultyCluster)) {
	t.Helper()

	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		mustPropose(t, g.leader(), command.FinalizeVersion{Version: 9})
		time.Sleep(time.Second)
		test(t, g)
	})
}

func barrierWithin(t *testing.T, n *Node, limit time.Duration) error {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return n.Barrier(ctx)
}

func TestBarrierCostsAtMostTwoSyncs(t *testing.T) {
	const syncTime = 600 * time.Millisecond

	withReadIndex(t, func(t *testing.T, g faultyCluster) {
		for _, f := range g.faults {
			f.syncTime.Store(int64(syncTime))
		}

		for range 20 {
			for id, n := range g.nodes {
				time.Sleep(170 * time.Millisecond)
				if err := barrierWithin(t, n, 2*syncTime+2*commitTimeout); err != nil {
					t.Fatalf("%s: %v", id, err)
				}
			}
		}
	})
}

func TestBarrierSeesEveryAcknowledgedWrite(t *testing.T) {
	withReadIndex(t, func(t *testing.T, g faultyCluster) {
		g.of(g.follower()).syncTime.Store(int64(300 * time.Millisecond))

		for written := 1; written <= 12; written++ {
			if written%4 == 0 {
				if err := g.leader().TransferLeadership(testContext(t), ""); err != nil {
					t.Fatal(err)
				}
			}
			mustPropose(t, g.leader(), statetest.LeaseOne)

			for id, n := range g.nodes {
				if err := n.Barrier(testContext(t)); err != nil {
					t.Fatal(err)
				}
				if got := leasedMessages(n); got != uint64(written) {
					t.Fatalf("%s sees %d writes, want %d", id, got, written)
				}
			}
		}
	})
}

// A leader whose main goroutine waits for the disk does not notice that it was replaced.
func TestDeposedLeaderPassesNoBarrier(t *testing.T) {
	withReadIndex(t, func(t *testing.T, g faultyCluster) {
		deposed := g.leader()
		g.of(deposed).frozen.Store(true)
		if err := barrierWithin(t, deposed, time.Second); err != nil {
			t.Fatalf("a leader that has not been replaced yet: %v", err)
		}

		eventually(t, "another node leads", func() bool { return g.other(deposed).leader() != deposed.cfg.NodeID })
		mustPropose(t, g.other(deposed), statetest.LeaseOne)

		if !deposed.Leads() || !deposed.Current() {
			t.Fatal("the deposed leader has noticed, so the test checks nothing")
		}
		if barrierWithin(t, deposed, time.Second) == nil {
			t.Error("a deposed leader passed a barrier without the latest write")
		}
	})
}

func TestIsolatedLeaderPassesNoBarrier(t *testing.T) {
	withReadIndex(t, func(t *testing.T, g faultyCluster) {
		leader := g.leader()
		if err := barrierWithin(t, leader, time.Second); err != nil {
			t.Fatal(err)
		}

		g.net.Isolate(leader.cfg.NodeID)
		if barrierWithin(t, leader, 5*time.Second) == nil {
			t.Error("the leader passed a barrier that no voter confirmed")
		}
	})
}

func TestBarrierUsesTheLogIfTheVotersDoNotRespond(t *testing.T) {
	withReadIndex(t, func(t *testing.T, g faultyCluster) {
		g.net.DropResponses(func(_, _, method string) bool { return method == methodTerm })

		for id, n := range g.nodes {
			if err := barrierWithin(t, n, 2*confirmationTime); err != nil {
				t.Errorf("%s: %v", id, err)
			}
		}
	})
}

func TestRolledBackVoterConfirmsNoOldTerm(t *testing.T) {
	withReadIndex(t, func(t *testing.T, g faultyCluster) {
		voter := g.follower()
		current := termRequest{voter.raft.CurrentTerm()}

		voter.guard.Start()
		if err := voter.serveTerm(current); !errors.Is(err, errRollbackCheckPending) {
			t.Errorf("before the rollback check: got %v, want %v", err, errRollbackCheckPending)
		}

		peer := g.leader().cfg.NodeID
		reported := map[string]rollback.Comparison{peer: {Term: current.Term + 1}}
		voter.guard.Decide(voter.cfg.NodeID, []string{voter.cfg.NodeID, peer}, reported, false)
		if err := voter.serveTerm(current); !errors.Is(err, errLaterTerm) {
			t.Errorf("after peers reported a later term: got %v, want %v", err, errLaterTerm)
		}
	})
}
