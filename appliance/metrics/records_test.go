package metrics

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func TestCountRecords(t *testing.T) {
	db := state.New()
	statetest.MustApply(t, db, state.Apply, statetest.World()...)
	statetest.MustApply(t, db, state.Apply, command.LeaseUsage{Key: statetest.OrchardKey(1, 2), Count: keys.GCMRandomNonceLimit / 4})
	got := CountRecords(state.NewView(db, 1))
	want := Records{KeyUsed: 0.25}
	want.Versions[keys.Active], want.Versions[keys.Deactivated] = 4, 2
	if got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}

// The alert on KeyUsed tells the operator to rotate the key, which would break a convergent key's lookups.
func TestKeyUsedOmitsConvergentKeys(t *testing.T) {
	for convergent, want := range map[bool]float64{false: 1, true: 0} {
		db := state.New()
		statetest.MustApply(t, db, state.Apply, statetest.NewCluster(), statetest.NewTenant("ten-a"))

		c := statetest.NewContext("ten-a", "index", statetest.KeyID("index", 1))
		c.Context.Transit = &entity.TransitKey{Type: entity.TransitAES256, Derived: true, Convergent: convergent}
		c.Version.TransitFormat = true
		c.Version.Leased = keys.GCMRandomNonceLimit

		txn := db.Txn(true)
		if err := errors.Join(txn.Insert("contexts", &c.Context), txn.Insert("versions", &c.Version)); err != nil {
			t.Fatal(err)
		}
		txn.Commit()

		if got := CountRecords(state.NewView(db, 1)).KeyUsed; got != want {
			t.Errorf("convergent %t: got %v, want %v", convergent, got, want)
		}
	}
}

// TestRecordsAreCached checks that records are counted once a minute, or less often if counting is slow.
func TestRecordsAreCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c RecordsCache
		counts, takes := 0, time.Duration(0)
		read := func(after time.Duration) int {
			time.Sleep(after)
			return c.Read(func() Records {
				counts++
				time.Sleep(takes)
				return Records{ApprovalsWaiting: counts}
			}).ApprovalsWaiting
		}
		for i, step := range []struct {
			after, takes time.Duration
			want         int
		}{
			{0, 0, 1}, {recordsTTL - 1, 0, 1}, {1, time.Second, 2}, {recordsTTL, 0, 2}, {countCostRatio*time.Second - recordsTTL, 0, 3},
		} {
			takes = step.takes
			if got := read(step.after); got != step.want {
				t.Errorf("step %d: count %d, want %d", i, got, step.want)
			}
		}
	})
}
