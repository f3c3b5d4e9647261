package cluster

import (
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state/statetest"
)

func TestExpensiveLogCausesASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newStandbyCluster(t, 1)
		n := g.leader()
		mustPropose(t, n, statetest.LeaseOne)
		latest := func() string { return n.raft.Stats()["last_snapshot_index"] }
		before := latest()
		n.fsm.replay.lastSnapshot.Store(int64(minReplay))
		if n.fsm.replay.applying.Store(int64(minReplay)); n.fsm.replay.due() {
			t.Error("a snapshot is due although it costs as much as the replay")
		}
		n.fsm.replay.applying.Store(replayPerSnapshot * int64(minReplay))
		eventually(t, "a new snapshot", func() bool { return latest() != before && !n.fsm.replay.due() })
	})
}
