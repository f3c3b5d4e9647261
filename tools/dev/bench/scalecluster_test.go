package bench

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// scaleCluster joins two nodes to a seeded one, kills the leader and restarts it.
func (s *bench) scaleCluster(b *testing.B, p population) {
	first := s.seededNode(b, p, "--cluster", freeAddress(b), "--name", "node-1").start(b)
	nodes := []*scaleNode{first}
	for _, name := range []string{"node-2", "node-3"} {
		n := s.join(b, first, name)
		show(b, "join/"+name, n.startupCost(b))
		n.verifySeed(b, p)
		nodes = append(nodes, n)
	}
	first.awaitVoters(b, len(nodes))
	var at int
	eventually(b, func() error {
		if at = slices.IndexFunc(nodes, (*scaleNode).leads); at < 0 {
			return errors.New("no node is the leader")
		}
		return nil
	})
	leader, survivor := nodes[at], nodes[(at+1)%len(nodes)]
	peak, killed := leader.peakMB(b), time.Now()
	leader.kill()
	// A login is a write that stays possible at the quotas for keys and secrets.
	eventually(b, func() error { return survivor.call("", loginPath, first.logins[0], nil) })
	show(b, "leader-change", metrics{"first-write-s": time.Since(killed).Seconds()})

	show(b, "restart", leader.start(b).startupCost(b))
	survivor.awaitVoters(b, len(nodes))
	eventually(b, func() error {
		var digest wire.ClusterDigest
		if err := survivor.call(survivor.owner, "/api/v1/cluster/digest", nil, &digest); err != nil || digest.Agreement == "equal" {
			return err
		}
		return fmt.Errorf("state digests: %s", digest.Agreement)
	})
	for _, n := range nodes {
		peak = max(peak, n.peakMB(b))
	}
	show(b, "largest-node", metrics{"peak-MB": peak})
}

// join starts a node with an invitation from member, approves it and waits until it is ready.
func (s *bench) join(b *testing.B, member *scaleNode, name string) *scaleNode {
	var invited wire.InvitedMember
	fatalIf(b, member.call(member.owner, "/api/v1/cluster/invitations", object{}, &invited))
	n := s.newNode(b, "--cluster", freeAddress(b), "--name", name, "--join", invited.Code)
	ready := make(chan error, 1)
	var launching sync.WaitGroup
	launching.Go(func() { ready <- n.launch(b) })
	b.Cleanup(launching.Wait) // after a failure, launch stops the node
	for {
		select {
		case err := <-ready:
			fatalIf(b, err)
			n.token = member.token
			return n
		case <-time.After(250 * time.Millisecond):
		}
		var list struct{ Joins []wire.Join }
		eventually(b, func() error { return member.call(member.owner, "/api/v1/cluster/joins", nil, &list) })
		for _, j := range list.Joins {
			if j.State == wire.JoinWaiting {
				fatalIf(b, member.call(member.owner, "/api/v1/cluster/joins/"+j.ID+"/approve", object{"fingerprint": j.Fingerprint}, nil))
			}
		}
	}
}

func (n *scaleNode) leads() bool {
	var status wire.Cluster
	return n.call(n.owner, "/api/v1/cluster", nil, &status) == nil && status.Leader == status.Node
}

func (n *scaleNode) awaitVoters(b *testing.B, want int) {
	eventually(b, func() error {
		var status wire.Cluster
		if err := n.call(n.owner, "/api/v1/cluster", nil, &status); err != nil || status.Voters == want && status.Healthy == want {
			return err
		}
		return fmt.Errorf("%d of %d voters are healthy, want %d", status.Healthy, status.Voters, want)
	})
}
