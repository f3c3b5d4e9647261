package cluster

import (
	"testing"
	"time"
)

func TestRevocationsStopWaitingForANodeThatAppliesNothing(t *testing.T) {
	for name, inject := range map[string]func(*faults){
		"stalled": func(f *faults) { f.frozen.Store(true) },
		"full":    func(f *faults) { f.full.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
				leader := g.leader()
				broken := g.other(leader)

				inject(g.of(broken))
				time.Sleep(20 * time.Second)

				for range 10 {
					if waited := g.revoke(leader); waited > time.Second || broken.Current() {
						t.Fatalf("a revocation waited %v; the node has %v of its lease left", waited, broken.LeaseLeft())
					}
					time.Sleep(3 * time.Second)
				}

				g.repairDisks()
				eventually(t, "it serves again", broken.Current)
			})
		})
	}
}

func TestRevocationsStopWaitingForANodeThatFallsBehind(t *testing.T) {
	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		leader := g.leader()
		slow := g.other(leader)

		g.of(slow).syncTime.Store(int64(3 * time.Second))
		proposeLargeBatches(t, leader, 25)
		time.Sleep(35 * time.Second)

		before := slow.View().Applied()
		for range 3 {
			if waited := g.revoke(leader); waited > time.Second || slow.Current() {
				t.Fatalf("a revocation waited %v; the node has %v of its lease left", waited, slow.LeaseLeft())
			}
			time.Sleep(3 * time.Second)
		}
		if slow.View().Applied() == before {
			t.Error("the node applies nothing, so the test checks nothing")
		}

		g.repairDisks()
		eventually(t, "it serves again", slow.Current)
	})
}

func TestSlowFollowerKeepsItsLease(t *testing.T) {
	withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
		g.of(g.follower()).syncTime.Store(int64(3 * time.Second))
		g.requireLeases(40 * time.Second)
	})
}
