package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/fence"
)

func TestWatchdogStuckTransfer(t *testing.T) {
	rejectFor := func(w *watchdog, d time.Duration) {
		for range d / fence.TickInterval {
			w.watch()(raft.ErrLeadershipTransferInProgress)
			time.Sleep(fence.TickInterval)
		}
	}

	for _, test := range []struct {
		name  string
		stuck bool
		run   func(*watchdog)
	}{
		{"rejections without a transfer", true, func(w *watchdog) { rejectFor(w, time.Second) }},
		{"a delayed transfer", false, func(w *watchdog) {
			defer w.transferring()()
			rejectFor(w, time.Minute)
		}},
		{"a commit in between", false, func(w *watchdog) {
			rejectFor(w, 900*time.Millisecond)
			w.watch()(nil)
			rejectFor(w, 900*time.Millisecond)
		}},
		{"a paused process", false, func(w *watchdog) {
			rejectFor(w, fence.TickInterval)
			time.Sleep(time.Minute)
			for range 100 {
				w.watch()(raft.ErrLeadershipTransferInProgress)
			}
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			stuck := false
			test.run(&watchdog{onStuckTransfer: func() { stuck = true }})
			if stuck != test.stuck {
				t.Errorf("%s: stuck %t, want %t", test.name, stuck, test.stuck)
			}
		})
	}

	synctest.Test(t, func(t *testing.T) {
		g := newTestCluster(t, 2)
		leader := g.leader()
		leader.watchdog.onStuckTransfer()
		g.awaitFailureWith(leader, "leadership transfer")
	})
}
