package clock_test

import (
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/engine/clock"
)

func TestConfirmedJumpsReachPeersAndSurviveARestart(t *testing.T) {
	const gap, period = 100 * 24 * time.Hour, time.Hour
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	wall, file := start, filepath.Join(t.TempDir(), "clock")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func(file string) *clock.Guard {
		g, err := clock.Open(clock.Config{
			File: file, Wall: func() time.Time { return wall }, Monotonic: func() time.Duration { return 0 },
		})
		check(err)
		return g
	}
	wantEnd := func(g *clock.Guard, from time.Time, want time.Duration) {
		t.Helper()
		end := g.Jumps().After(from, period)
		if end.Sub(from) != want || g.Jumps().Before(end, period).After(from) {
			t.Errorf("with %v, the period from %v ends at %v, want it %v later", g.Jumps(), from, end, want)
		}
	}

	confirming, peer := open(""), open(file)
	wall = start.Add(gap)
	check(confirming.Confirm(confirming.Read()))
	for range 2 {
		peer.AdoptJumps(confirming.Read(), confirming.Jumps())
		peer.Adopt(confirming.Read())
	}
	check(peer.Save())

	peer = open(file)
	wantEnd(peer, start.Add(-2*period), period)
	wantEnd(peer, start.Add(-time.Minute), period+gap)
	wantEnd(peer, wall, period)

	wall = start // the jump was an error
	check(peer.Confirm(peer.Read()))
	wantEnd(peer, start.Add(-time.Minute), period)

	confirming.AdoptJumps(peer.Read(), peer.Jumps())
	confirming.Adopt(peer.Read())
	wantEnd(confirming, start.Add(-time.Minute), period)
}
