package console

import (
	"reflect"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

func TestEveryApprovableCommandLinksToItsObject(t *testing.T) {
	testenv.Convention(t)
	for _, kind := range command.Kinds() {
		if c, ok := reflect.Zero(kind).Interface().(command.Approvable); ok && affectedObjects[c.Impact().Operation] == nil {
			t.Errorf("affectedObjects in approvals.go lacks %q, the operation of %s", c.Impact().Operation, kind.Name())
		}
	}
}

func TestImpactSectionWarnsAndLinks(t *testing.T) {
	got := impactSections(&wire.Approval{Impact: &wire.ApprovalImpact{
		Act: "secret.destroy", Target: "shop/a@b/c@1,2", Effects: []string{"It would fail.", "It is lost."},
	}})
	want := []section{{
		Title: "Impact", Text: []string{"It is lost."}, Alerts: []alert{{Level: "warn", Lines: []string{"It would fail."}}},
		Facts: []fact{{"Affects", cell{Text: "shop/a@b/c", URL: "/console/secret-stores/shop/a@b/c"}}},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDecisionMustBeExplicit(t *testing.T) {
	for _, name := range []string{"decide-approval", decideDeviceOperation.name} {
		if _, err := operationsByName[name].run(nil, "id", formValues{}); err == nil {
			t.Errorf("%s accepts a form without a decision", name)
		}
	}
}
