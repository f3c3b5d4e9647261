package periodic_test

import (
	"reflect"
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/engine"
	"cryptoserve/engine/material/derive"
)

// TestPeriodicTasksCoverEveryRecordKind requires the engine's part of each declared deadline and re-encrypted field.
func TestPeriodicTasksCoverEveryRecordKind(t *testing.T) {
	scheduled, resealed := state.ScheduledKinds(), state.ResealedKinds()
	if len(scheduled) == 0 || len(resealed) == 0 {
		t.Fatalf("%d kinds have a deadline and %d are re-encrypted, want some of each", len(scheduled), len(resealed))
	}
	for _, record := range scheduled {
		if !new(engine.Engine).Periodic.CanDestroy(t.Context(), record) {
			t.Errorf("%T has a deadline; add a case to destructionJob.task", record)
		}
	}
	for _, record := range resealed {
		reflect.ValueOf(record).Elem().FieldByName("Tenant").SetString("ten-a")
		if derive.RecordOwner(record).Tenant != "ten-a" {
			t.Errorf("%T is re-encrypted; add a case to derive.RecordOwner", record)
		}
	}
}
