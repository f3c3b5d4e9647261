package cluster

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/rollback"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
)

func TestSlowVoters(t *testing.T) {
	const ms, unreachable = time.Millisecond, time.Duration(math.MaxInt64)

	for _, c := range []struct {
		name   string
		writes []time.Duration
		want   []int
	}{
		{"healthy disks", []time.Duration{ms, ms, ms}, nil},
		{"one slow disk", []time.Duration{time.Second, ms, 40 * ms}, []int{0}},
		{"slower, but harmless", []time.Duration{200 * ms, ms, ms}, nil},
		{"not much slower", []time.Duration{time.Second, 300 * ms, 300 * ms}, nil},
		{"much slower than other slow disks", []time.Duration{1800 * ms, 300 * ms, 300 * ms}, []int{0}},
		{"a shared fault", []time.Duration{time.Second, time.Second, time.Second}, nil},
		{"two of three", []time.Duration{time.Second, time.Second, ms}, nil},
		{"the quorum needs the slow disk", []time.Duration{time.Second, unreachable, ms}, []int{1}},
		{"no follower responds", []time.Duration{time.Second, unreachable, unreachable}, nil},
		{"the only voter", []time.Duration{time.Second}, nil},
		{"one of two", []time.Duration{time.Second, ms}, nil},
		{"two of four", []time.Duration{time.Second, time.Second, ms, ms}, nil},
		{"two of five", []time.Duration{time.Second, time.Second, ms, ms, ms}, []int{0, 1}},
		{"three of five", []time.Duration{time.Second, time.Second, time.Second, ms, ms}, nil},
	} {
		times := writeTimes{}
		for i, took := range c.writes {
			times[nodeID(i)] = took
		}

		for i := range c.writes {
			if got, want := times.slow(nodeID(i)), slices.Contains(c.want, i); got != want {
				t.Errorf("%s: voter %d is slow: got %v, want %v", c.name, i, got, want)
			}
		}
	}
}

func TestClockSuccessorIsNotSlow(t *testing.T) {
	clocks := []voterClock{{}, {id: "near", skew: 2 * maxLeaderSkew, slow: true}, {id: "far", skew: 3 * maxLeaderSkew}}
	if got, _ := clockOutvoted(clocks); got != "far" {
		t.Errorf("got the successor %q, want the voter that is not slow", got)
	}
}

// load appends 50 entries per second through a node until stop is called. It does not wait for their commits.
func (g faultyCluster) load(via *Node) (stop func()) {
	ctx, cancel := context.WithCancel(g.t.Context())
	go via.every(ctx, 20*time.Millisecond, func(ctx context.Context) {
		go func() { _, _ = via.barrierIndex(ctx, false) }()
	})
	return cancel
}

func (g faultyCluster) requireTerm(term uint64) {
	g.t.Helper()

	if got := g.leader().raft.CurrentTerm(); got != term {
		g.t.Fatalf("got term %d, want %d", got, term)
	}
}

func TestSlowLeaderTransfersLeadership(t *testing.T) {
	for _, c := range []struct {
		sync       time.Duration
		keepsLease bool
	}{{time.Second, true}, {1800 * time.Millisecond, true}, {3 * time.Second, false}} {
		t.Run(c.sync.String(), func(t *testing.T) {
			withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
				slow := g.leader()
				term := slow.raft.CurrentTerm()
				defer g.load(g.other(slow))()

				var excused []*Node
				if !c.keepsLease {
					excused = append(excused, slow)
				}

				g.of(slow).syncTime.Store(int64(c.sync))
				g.requireLeases(10*time.Second, excused...)
				if slow.Leads() {
					t.Fatal("the slow node is still the leader")
				}

				g.requireLeases(20*time.Second, excused...)
				g.awaitVoters(3)
				g.requireTerm(term + 1)
				mustPropose(t, g.other(slow), statetest.LeaseOne)
			})
		})
	}
}

func TestSlowNodeIsNoSuccessor(t *testing.T) {
	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		leader := g.leader()
		term := leader.raft.CurrentTerm()
		slow := g.other(leader)

		// Only the slow node can serve.
		g.of(slow).syncTime.Store(int64(400 * time.Millisecond))
		g.of(leader).unfit.Store(true)
		g.of(g.other(leader, slow)).unfit.Store(true)
		g.requireLeases(3 * unfitDelay)

		if err := leader.TransferLeadership(t.Context(), slow.cfg.NodeID); err == nil {
			t.Error("a transfer to the slow node succeeded")
		}
		g.requireTerm(term)

		// The slow node is elected nevertheless.
		_ = leader.runTransfer(t.Context(), slow.cfg.NodeID) // the election may outlast the call
		eventually(t, "the slow node leads", slow.Leads)

		g.requireLeases(15 * time.Second)
		if slow.Leads() {
			t.Error("the slow node is still the leader")
		}
		g.requireTerm(term + 2)
	})
}

func TestLeadershipDoesNotFlap(t *testing.T) {
	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		leader := g.leader()
		term := leader.raft.CurrentTerm()
		follower := g.other(leader)

		for _, c := range []struct {
			name           string
			slow           []*Node
			sync, duration time.Duration
		}{
			{"one sync", []*Node{leader}, 3500 * time.Millisecond, time.Second},
			{"a burst", []*Node{leader}, 500 * time.Millisecond, 1400 * time.Millisecond},
			{"two disks", []*Node{leader, follower}, time.Second, 8 * time.Second},
			{"all disks", []*Node{leader, follower, g.other(leader, follower)}, 600 * time.Millisecond, 8 * time.Second},
		} {
			t.Log(c.name)
			for _, n := range c.slow {
				g.of(n).syncTime.Store(int64(c.sync))
			}
			g.requireLeases(c.duration)

			g.repairDisks()
			g.requireLeases(4 * time.Second)
			g.requireTerm(term)
		}
	})
}

func TestOnlyASlowNodeHasAFasterPeer(t *testing.T) {
	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		leader := g.leader()
		follower := g.other(leader)

		for _, c := range []struct {
			name       string
			slow, want []*Node
		}{
			{"one disk", []*Node{follower}, []*Node{follower}},
			{"no disk", nil, nil},
			{"all disks", []*Node{leader, follower, g.other(leader, follower)}, nil},
		} {
			g.repairDisks()
			for _, n := range c.slow {
				g.of(n).syncTime.Store(int64(600 * time.Millisecond))
			}
			time.Sleep(5 * time.Second)

			for id, n := range g.nodes {
				write, slow := n.SlowWrite()
				got := slow && n.AnyOtherVoter(t.Context(), func(peer entity.NodeStatus) bool { return MuchFaster(peer, write) })

				if want := slices.Contains(c.want, n); got != want {
					t.Errorf("%s: %s has a faster peer: got %t, want %t", c.name, id, got, want)
				}
			}
		}
	})
}

func TestStalledDiskIsSlowBeforeTheLeaseExpires(t *testing.T) {
	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		stalled := g.follower()
		g.of(stalled).frozen.Store(true)
		time.Sleep(stallTimeout + time.Second)

		if write, slow := stalled.SlowWrite(); !slow || !stalled.Current() {
			t.Errorf("got writes of %v and %v of the lease left, want a slow node with a lease", write, stalled.LeaseLeft())
		}
	})
}

func TestHeldEntriesWaitForTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w watchdog
		var submitted atomic.Bool

		release := w.holdEntries()
		go func() {
			w.watch()(nil)
			submitted.Store(true)
		}()

		synctest.Wait()
		if submitted.Load() {
			t.Error("an entry was submitted while entries were held")
		}

		release()
		synctest.Wait()
		if !submitted.Load() {
			t.Error("the entry is still held")
		}
	})
}

func TestAbstainingNodeStillVotesInElections(t *testing.T) {
	filter := rpcFilter{guard: new(rollback.Guard), lastPosition: func() rollback.Position { return rollback.Position{} }}
	filter.abstaining.Store(true)

	for _, transfer := range []bool{true, false} {
		response, err := filter.intercept(&raft.RequestVoteRequest{Term: 2, LeadershipTransfer: transfer})
		if intercepted := response != nil; intercepted != transfer || err != nil {
			t.Errorf("transfer %v: got the response %v and the error %v", transfer, response, err)
		}
	}
}
