package audit

import (
	"os"
	"path/filepath"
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

func TestReservedRecordNeedsNoMarker(t *testing.T) {
	t.Parallel()
	d := newFaultyStorage()
	cfg := markingConfig(t, d)
	mustClose(t, mustOpen(t, cfg))
	check(t, os.RemoveAll(filepath.Join(cfg.Dir, spareName)))
	d.full.Store(true)

	// This log leaves its records uncounted.
	cfg.Unmarked = true
	l := mustOpen(t, cfg)
	if n, err := appendUntilRefused(l, ReserveNone); n == 0 {
		t.Fatal(err)
	}
	mustClose(t, l)

	cfg.Unmarked = false
	l = mustOpen(t, cfg)
	await(l, func() bool { return l.spareMissing })

	r := sample()
	r.Reserve = ReserveRecovery
	receipt, err := l.Append(r)
	check(t, err)
	if receipt.Sequence > l.Status().Durable {
		t.Errorf("record %d can be lost without a marker", receipt.Sequence)
	}
	if l.tallier.last > 0 {
		t.Errorf("%d records were read for a marker that cannot be written", l.tallier.last)
	}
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
