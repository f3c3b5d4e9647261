package backups_test

import (
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/enginetest/testbed"
)

func TestSlowClockStoresTheReferenceTime(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		lag    time.Duration
		stored bool
	}{
		"correct": {},
		"slow":    {lag: 10 * testbed.Day, stored: true},
	} {
		t.Run(name, func(t *testing.T) {
			reference := time.Now().Add(tc.lag).Truncate(time.Millisecond)
			guard, err := clock.Open(clock.Config{Anchor: reference, Monotonic: func() time.Duration { return 0 }})
			if err != nil {
				t.Fatal(err)
			}

			targets, path := testbed.NewTargets(t)
			k := testbed.NewBackupFixture(t, targets, path, func(c *engine.Config) { c.Clock = guard })
			run := k.Create("local")
			backup, err := k.Engine.Backups.ReadSiteBackup(t.Context(), run.Backup, nil)
			k.Check(err)

			var want time.Time
			if tc.stored {
				want = reference
			}
			if got := backup.Manifest.ReferenceTime; !got.Equal(want) {
				t.Errorf("got the reference time %v, want %v", got, want)
			}
		})
	}
}
