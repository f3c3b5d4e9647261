package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// These faults of the storage and the network need the timings of an installed node.
const (
	SlowDisks     Fault = "slow syncs everywhere"
	PausedDisks   Fault = "freeze all disks"
	StalledLeader Fault = "freeze leader's data"
	StalledData   Fault = "freeze follower's data"
	StalledAudit  Fault = "freeze an audit disk"
	PeersDown     Fault = "peer network down"
	PacketLoss    Fault = "packet loss"
	CutLeaderLink Fault = "partial partition"
)

const (
	slowSync = 300 * time.Millisecond // SlowDisks delays each sync by up to twice as much
	lossRate = 0.2
)

// Outages lists faults under which no process may end by itself.
var Outages = []Fault{
	SlowDisks, PausedDisks, StalledLeader, StalledData, StalledAudit, PeersDown, PacketLoss, CutLeaderLink,
	IsolateLeader, IsolateFollower, KillLeader, StopLeader,
}

// onEach returns an injection that applies the same fault to several nodes.
func onEach(nodes []*Node, inject, undo func(*Node) error) injection {
	return injection{
		nodes:  nodes,
		inject: func() error { return forEach(nodes, inject) },
		undo:   func(context.Context) error { return forEach(nodes, undo) },
	}
}

// forEach calls do for every item, even after an error.
func forEach[T any](items []T, do func(T) error) error {
	var failed []error
	for _, item := range items {
		failed = append(failed, do(item))
	}
	return errors.Join(failed...)
}

func slowSyncs(nodes []*Node, delay time.Duration) injection {
	set := func(delay time.Duration) func(*Node) error {
		return func(n *Node) error {
			n.Disk.Slow(delay)
			return nil
		}
	}
	return onEach(nodes, set(delay), set(0))
}

func dataDisk(n *Node) []*Volume  { return []*Volume{n.Data} }
func auditDisk(n *Node) []*Volume { return []*Volume{n.Audit} }
func bothDisks(n *Node) []*Volume { return []*Volume{n.Data, n.Audit} }

func freeze(disks func(*Node) []*Volume, nodes ...*Node) injection {
	return onEach(nodes,
		func(n *Node) error { return forEach(disks(n), (*Volume).Freeze) },
		func(n *Node) error { return forEach(disks(n), (*Volume).Thaw) })
}

// dropPackets drops a random share of the packets between the given nodes, in each direction.
func dropPackets(share float64, nodes ...*Node) injection {
	var sources []string
	for _, n := range nodes {
		sources = append(sources, n.Host.Addr.String())
	}

	rule := func(action string) func(*Node) error {
		return func(n *Node) error {
			return n.Host.Run(n.Network.iptables, "-w", action, "INPUT", "-i", "eth0", "-s", strings.Join(sources, ","),
				"-m", "statistic", "--mode", "random", "--probability", fmt.Sprint(share), "-j", "DROP")
		}
	}
	return onEach(nodes, rule("-A"), rule("-D"))
}

// cutPower kills a node behind a dead link, so that neither peers nor clients see their connections close. Unsynced
// writes survive; package powercuttest discards them.
func cutPower(n *Node) injection {
	link := func(state string) error { return n.Host.space.ip("link set eth0 " + state) }
	return injection{
		nodes:  []*Node{n},
		inject: func() error { return errors.Join(link("down"), n.Process.Kill()) },
		undo:   func(context.Context) error { return errors.Join(link("up"), n.Process.Launch()) },
	}
}
