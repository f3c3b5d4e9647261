package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

func TestTransitUpdateYieldsToAConcurrentChange(t *testing.T) {
	db := worldAtProtocol(t, 7)
	edit(db, startFirstHistory)
	mustApply(t, db, statetest.NewTenant("ten-c"), importedTransitKey(1, 2))
	plan := func(number uint32) command.Command {
		seen := NewView(db, 1).Tenant("ten-c").Context("K").Stamps.Last()
		return command.AddTransitVersions{
			Tenant: "ten-c", Name: "K", Versions: importedVersions(number, number),
			Update: &command.TransitUpdate{Seen: seen, MinEncryption: number},
		}
	}

	stale := plan(3)
	mustApply(t, db, command.ConfigureTransitKey{Tenant: "ten-c", Context: "K", MinEncryption: new(uint32(2))})
	requireRefused(t, db, stale, fault.Conflict)
	requireRefused(t, db, plan(4), fault.Conflict)

	mustApply(t, db, plan(3))
	if key := NewView(db, 1).Tenant("ten-c").Context("K"); key.Versions != 3 || key.Transit.MinEncryption != 3 {
		t.Errorf("got %d versions and the minimum %d, want 3 and 3", key.Versions, key.Transit.MinEncryption)
	}
}
