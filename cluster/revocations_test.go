package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/fence"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var disableApplication = command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled}

func applicationDisabled(n *Node) bool {
	return n.View().Application("app-1").Status == entity.Disabled
}

// abandonRevocation commits a revocation, and cancels it while it waits for a partitioned node.
func abandonRevocation(t *testing.T, n *Node) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() {
		_, err := n.Propose(ctx, disableApplication)
		result <- err
	}()

	eventually(t, "the revocation is applied", func() bool { return applicationDisabled(n) })
	cancel()
	if <-result == nil {
		t.Fatal("the revocation did not wait")
	}
}

func TestInvariant04RepeatedRevocation(t *testing.T) {
	for _, through := range []string{"the same node", "another node", "a restarted node", "a snapshot"} {
		t.Run(through, func(t *testing.T) {
			withFaultyCluster(t, func(t *testing.T, g faultyCluster) {
				n, cut := g.leader(), g.follower()
				g.net.Isolate(cut.cfg.NodeID)
				abandonRevocation(t, n)

				if through != "the same node" {
					n = g.other(n, cut)
				}
				eventually(t, "the node has the revocation", func() bool { return applicationDisabled(n) })

				if through == "a snapshot" {
					if err := n.Snapshot(); err != nil {
						t.Fatal(err)
					}
				}
				if through == "a snapshot" || through == "a restarted node" {
					mustClose(t, n)
					n = g.start(nodeNumber(n), false)
					g.awaitReady(n)
				}

				if cut.Expired(cut.Lease()) {
					t.Fatal("the partitioned node lost its lease before the repeat")
				}
				if waited, err := n.AwaitRevocations(testContext(t)); err != nil || waited == 0 {
					t.Errorf("the repeat waited %v, %v", waited, err)
				}
				if !cut.Expired(cut.Lease()) {
					t.Error("the partitioned node still has a lease")
				}
			})
		})
	}
}

// A node that dies long after a revocation does not delay a repeat, even on a node that never confirmed the revocation.
func TestRepeatIgnoresSettledRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 3)
		n, cut := g.leader(), g.follower()
		mustPropose(t, cut, disableApplication)
		time.Sleep(2 * fence.ShortLease)

		g.net.Isolate(cut.cfg.NodeID)
		if waited, err := n.AwaitRevocations(testContext(t)); err != nil || waited != 0 {
			t.Errorf("waited %v, %v", waited, err)
		}
	})
}
