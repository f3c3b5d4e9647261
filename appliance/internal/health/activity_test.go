package health

import (
	"testing"
	"time"

	"cryptoserve/engine/service/nodes"
)

// TestActivity checks that activity is recorded per minute and kept for an hour, even if the clock jumps.
func TestActivity(t *testing.T) {
	total := nodes.MinuteActivity{Answered: 100}
	a := Activity{totals: func() nodes.MinuteActivity { return total }, sampled: total}
	start := time.Unix(1_800_000_000, 0)
	at := start.Unix() / 60
	looks := func(after time.Duration, answered uint64, want ...nodes.MinuteActivity) {
		t.Helper()
		total.Answered += answered
		got := a.Sample(start.Add(after))
		if len(got) != len(want) {
			t.Fatalf("after %s: %d minutes, want %d", after, len(got), len(want))
		}
		for i := range want {
			if got[i].At != want[i].At || got[i].Answered != want[i].Answered {
				t.Errorf("after %s: minute %d is %+v, want %+v", after, i, got[i], want[i])
			}
		}
	}
	looks(0, 5, nodes.MinuteActivity{At: at, Answered: 5})
	looks(30*time.Second, 1, nodes.MinuteActivity{At: at, Answered: 6})
	looks(2*time.Minute, 3, nodes.MinuteActivity{At: at, Answered: 6}, nodes.MinuteActivity{At: at + 2, Answered: 3})
	looks(-time.Hour, 2, nodes.MinuteActivity{At: at, Answered: 6}, nodes.MinuteActivity{At: at + 2, Answered: 5})
	looks(61*time.Minute, 1, nodes.MinuteActivity{At: at + 2, Answered: 5}, nodes.MinuteActivity{At: at + 61, Answered: 1})
	looks(100*24*time.Hour, 0, nodes.MinuteActivity{At: at + 100*24*60})
}
