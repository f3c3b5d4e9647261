package cluster

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

func largestSecret(number uint32) command.PutSecret {
	c := statetest.NewSecret("ten-a", "bundle", number)
	c.Version.Size, c.Version.Sealed = entity.MaxSecretBytes, statetest.Fill(entity.MaxSecretBytes+61, 1)
	return c
}

// A standby receives the largest secrets first from the log and then in a snapshot.
func TestLargestSecretReachesAStandby(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g, standby := newStandbyCluster(t, 2)
		leader := g.leader()
		voter := g.other(leader, standby)
		mustPropose(t, voter, statetest.NewSecretStore("ten-a", "store-1"), command.FinalizeVersion{Version: 6})
		for _, numbers := range [][]uint32{{1, 2}, {3}} {
			g.net.Isolate(standby.cfg.NodeID)
			for _, number := range numbers {
				mustPropose(t, voter, largestSecret(number))
			}
			if len(numbers) == 1 {
				if err := leader.Cover(testContext(t), 2, secondStorageKey()); err != nil {
					t.Fatal(err)
				}
			}
			g.net.Heal()
			last := leader.View().Applied()
			eventually(t, "the standby catches up", func() bool { return standby.View().Applied() >= last })
		}
		got := standby.View().Tenant("ten-a").SecretVersions(statetest.Cellar, "bundle")
		if len(got) != 3 || standby.raft.Stats()["last_snapshot_index"] == "0" {
			t.Errorf("the standby has %d versions, want 3 and a snapshot", len(got))
		}
		g.assertEqualDigests()
	})
}

func TestBatchesAreLimitedInBytes(t *testing.T) {
	for _, c := range []struct {
		sizes  []int
		commit uint64 // also the index of the last entry, unless the request is complete
	}{
		{[]int{1, maxBatchBytes - 1}, 9},
		{[]int{1, maxBatchBytes - 1, 1}, 2},
		{[]int{maxBatchBytes + 1, 1}, 1},
	} {
		q := &raft.AppendEntriesRequest{LeaderCommitIndex: 9}
		for _, size := range c.sizes {
			q.Entries = append(q.Entries, &raft.Log{Index: uint64(len(q.Entries)) + 1, Data: make([]byte, size)})
		}
		_, base := raft.NewInmemTransport("a")
		_ = newRaftTransport(base, "a").AppendEntries("b", "b", q, new(raft.AppendEntriesResponse)) // b is not connected
		if want := min(c.commit, uint64(len(c.sizes))); uint64(len(q.Entries)) != want || q.LeaderCommitIndex != c.commit {
			t.Errorf("%v: %d entries and commit index %d, want %d and %d", c.sizes, len(q.Entries), q.LeaderCommitIndex, want, c.commit)
		}
	}
}

func TestLargeEntriesTruncateTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newStandbyCluster(t, 1)
		n := g.leader()
		mustPropose(t, n, slices.Repeat([]command.Command{statetest.LeaseOne}, offloadTrailingLogs)...)
		n.fsm.replay.largeBytes.Store(maxLargeLogBytes - largeEntryBytes)
		rejected := largestSecret(1)
		rejected.Version.Sealed = rejected.Version.Sealed[:largeEntryBytes]
		if out, _ := n.Propose(testContext(t), rejected); out.Refused == 0 {
			t.Fatal("the write was not rejected by the state machine")
		}
		eventually(t, "the log is truncated", func() bool {
			first, err := n.storage.Logs().FirstIndex()
			return err == nil && first > 1
		})
	})
}
