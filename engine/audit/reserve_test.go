package audit

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestLogStaysAboveTheFloor(t *testing.T) {
	const floor = 10 << 20
	var free atomic.Int64
	free.Store(floor + minSegmentBytes - 1)

	cfg := Config{
		Dir: t.TempDir(), Node: "node-1", SegmentBytes: minSegmentBytes, Durability: Relaxed, retry: time.Millisecond,
		Floor: func() int64 { return floor },
		space: func(string) (int64, int64, error) { return free.Load(), 1 << 30, nil },
	}
	l := mustOpen(t, cfg)
	await(l, func() bool { return l.spareMissing || l.spare != nil })
	if !l.Status().SpareMissing {
		t.Fatal("a segment was allocated below the floor")
	}

	// Each level has room after the lower ones have used up theirs, even across a restart.
	var written uint64
	for level := ReserveNone; level <= reserveRetention; level++ {
		n, err := appendUntilRefused(l, level)
		if n == 0 {
			t.Errorf("level %d has no room: %v", level, err)
		}
		written += n

		mustClose(t, l)
		l = mustOpen(t, cfg)
	}

	free.Store(2 * floor)
	awaitSpare(l)
	mustAppend(t, l, 1)
	mustClose(t, l)
	mustVerify(t, cfg.Dir, written+1, written+1)
}

func TestNoShareOfTheReserveTakesAnother(t *testing.T) {
	const line, reserveBytes = 512, defaultReserveBytes
	var used reserveUse
	left := int64(reserveBytes)

	for r := ReserveRecoveryReads; r > ReserveNone; r-- {
		for used.take(r, line, left, reserveBytes) {
			left -= line
		}
		if used[r] != r.share(reserveBytes) {
			t.Errorf("share %d got %d bytes, want %d", r, used[r], r.share(reserveBytes))
		}
	}

	if used.take(ReserveNone, line, left, reserveBytes) || !used.take(ReserveRecovery, line, left, reserveBytes) {
		t.Error("the rest is not kept for the recovery")
	}
}
