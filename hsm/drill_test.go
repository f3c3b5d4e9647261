package hsm

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

func TestDrill(t *testing.T) {
	testenv.Slow(t)
	r := provisionedFixture(t)
	r.cfg.Wait = 200 * time.Millisecond // detect hangs quickly
	r.load(t)
	r.run(t)
	outages, err := r.Drill(t.Context())
	if err != nil || len(outages) != len(drills) {
		t.Fatalf("%d outages, %v", len(outages), err)
	}
	var text strings.Builder
	if err := WriteOutages(&text, outages); err != nil {
		t.Fatal(err)
	}
	for _, o := range outages {
		if o.Back <= 0 || o.Noticed <= 0 || o.Noticed > o.Back || !strings.Contains(text.String(), o.Fault) {
			t.Errorf("outage: got %+v, want 0 < Noticed <= Back and its fault named in the report", o)
		}
	}
	t.Log("\n" + text.String())
}

func TestDrillSparesAModuleOfThisProcess(t *testing.T) {
	r := newFixture(t)
	r.loadInProcess(t)
	if _, err := r.open(t).Drill(t.Context()); !errors.Is(err, fault.Conflict) {
		t.Errorf("Drill: got %v, want Conflict", err)
	}
}
