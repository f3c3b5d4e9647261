package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/cluster/state/statetest"
)

// A halted node serves nothing and does not count toward a quorum, but it recovers when it is opened again.
func TestHalt(t *testing.T) {
	for _, voters := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			g := newTestClusterWith(t, voters, func(*Config) {})
			halted := g.leader()
			mustPropose(t, halted, statetest.LeaseOne)
			reason := errors.New("superseded")
			for range 2 {
				if err := halted.Halt(reason); err != nil {
					t.Fatal(err)
				}
			}
			_, err := halted.Propose(testContext(t), statetest.LeaseOne)
			if err == nil || halted.Current() || halted.Leads() || !errors.Is(halted.Barrier(testContext(t)), reason) {
				t.Fatalf("the halted node still works: %v, %+v", err, halted.Status())
			}
			time.Sleep(5 * fence.ShortLease) // virtual time
			for _, status := range halted.Nodes(t.Context()) {
				if !status.Reachable || status.Lease != 0 {
					t.Fatalf("node status: got %+v, want reachable without a lease", status)
				}
			}
			if len(halted.Failed()) != 0 {
				t.Fatal("the halt was reported as a failure")
			}
			g.stop(halted)
			for number := 1; number <= voters; number++ {
				if nodeID(number) == halted.cfg.NodeID {
					eventually(t, "the node serves again", g.start(number, false).Current)
				}
			}
		})
	}
}
