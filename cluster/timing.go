package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
)

// The lease must outlast the slowest failover. That is stallTimeout, then up to three election timeouts until both
// followers have noticed the leader's silence, then up to two more after a split vote. TestTimingsFitTogether checks
// this and the other relations.
const (
	// electionTimeout is also Raft's heartbeat timeout and leader lease. Heartbeats queue behind a follower's log writes,
	// so leadership is stable while a write takes less than half of it.
	electionTimeout = 1500 * time.Millisecond
	// stallTimeout is how long a write may take before the node counts as stalled.
	stallTimeout = 4 * time.Second
	// commitTimeout is how often an idle leader sends its commit index.
	commitTimeout = 20 * time.Millisecond

	// transportTimeout bounds a Raft RPC. A vote takes four syncs.
	transportTimeout = 4 * time.Second
	// forwardTimeout bounds one attempt to forward a request to the leader. A change of leader ends it earlier.
	forwardTimeout = 8 * time.Second
	// proposeTimeout bounds a proposal whose context has no deadline, without the wait that follows a revocation.
	proposeTimeout = 10 * time.Second

	// leadershipTransferTimeout bounds a transfer that the node starts by itself. Raft allows one election timeout for
	// the successor to catch up, and one for its election. On a slow disk, the transfer may continue after this time.
	leadershipTransferTimeout = 2*electionTimeout + rpcTimeout
	// closeTimeout bounds the wait for Raft in Close, in case the disk hangs.
	closeTimeout = 10 * time.Second

	// syncsPerElection counts the syncs in which a candidate, and then a voter, store the term and the vote.
	syncsPerElection = 8
	// maxCampaign limits the time that a candidate with a slow disk waits for votes.
	maxCampaign = 5 * time.Second
)

// testElectionTimeout is short enough for a failover within fence.ShortLease.
const testElectionTimeout = 300 * time.Millisecond

// timing holds the durations that tests may shorten.
type timing struct {
	lease    time.Duration // from protocol version 8
	election time.Duration
	stall    time.Duration
}

func (c Config) timing() timing {
	t := timing{lease: fence.Lease, election: electionTimeout, stall: stallTimeout}
	if c.ShortTiming {
		t = timing{lease: fence.ShortLease, election: testElectionTimeout, stall: time.Second}
	}

	t.election = cmp.Or(c.ElectionTimeout, t.election)
	return t
}

// reloadRaft changes Raft's configuration without losing a concurrent change.
func (n *Node) reloadRaft(change func(*raft.ReloadableConfig)) error {
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()

	config := n.raft.ReloadableConfig()
	change(&config)
	return n.raft.ReloadConfig(config)
}

// campaignIfSoleVoter spares the only voter the wait for a leader that cannot exist. Raft has no call for that, but it
// checks for a leader whenever its heartbeat timeout is lowered.
func (n *Node) campaignIfSoleVoter() error {
	if !slices.Equal(voterIDs(n.servers()), []string{n.cfg.NodeID}) {
		return nil
	}

	election := n.cfg.timing().election
	for _, timeout := range []time.Duration{2 * election, election} {
		err := n.reloadRaft(func(config *raft.ReloadableConfig) {
			config.HeartbeatTimeout = timeout
			config.ElectionTimeout = timeout
		})
		if err != nil {
			return fmt.Errorf("start an election: %w", err)
		}
	}
	return nil
}

// campaignTimeoutLoop gives a candidate more time while its disk is slow. Otherwise every election would time out before
// its votes were stored. The time until an election starts does not change.
func (n *Node) campaignTimeoutLoop() {
	n.every(n.ctx, reconcileInterval, func(context.Context) {
		needed := min(syncsPerElection*n.storage.Latency().Sustained, maxCampaign)

		err := n.reloadRaft(func(config *raft.ReloadableConfig) {
			config.ElectionTimeout = max(config.HeartbeatTimeout, needed)
		})
		if err != nil {
			n.cfg.raftLog().Warn("failed to adjust the election timeout", "error", err.Error())
		}
	})
}
