package policies_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/policies"
)

func TestSavingWarnsOfDeniedTraffic(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	admin := w.UserNamed("ada", entity.Admin)
	const typo = `identity.environment == "prod"`

	preview, err := w.Engine.Policies.ReplayPolicy(t.Context(), admin, &policies.PolicyReplay{Expression: typo, BeforeSaving: true})
	w.Check(err)
	if !strings.Contains(preview.Warning(), "7 of 7 recent requests") {
		t.Fatalf("got the preview %q, want all requests denied", preview.Warning())
	}

	save := w.Engine.Policies.CreatePolicy
	for _, step := range []struct {
		name  string
		spec  policies.PolicySpec
		warns bool
	}{
		{"created", policies.PolicySpec{Expression: typo}, true},
		{"described", policies.PolicySpec{Expression: typo, Description: "production only"}, false},
		{"corrected", policies.PolicySpec{Expression: "true"}, false},
		{"only warning", policies.PolicySpec{Expression: typo, Enforcement: entity.EnforceWarn}, false},
		{"disabled", policies.PolicySpec{Expression: typo, Disabled: true}, false},
		{"enabled", policies.PolicySpec{Expression: typo}, true},
	} {
		step.spec.Name = "production"
		saved, err := save(t.Context(), admin, step.spec)
		w.Check(err)
		save = w.Engine.Policies.ChangePolicy

		if slices.Contains(saved.Warnings, preview.Warning()) != step.warns {
			t.Errorf("%s: got %q, want the preview's warning: %v", step.name, saved.Warnings, step.warns)
		}
	}
}

func TestFailedReplayBlocksNothing(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, func(c *engine.Config) {
		c.Audit.Search = func(context.Context, *audit.Query, string, map[string]uint64) []auditquery.NodeResult {
			return []auditquery.NodeResult{{Node: "a", Problem: auditquery.ProblemBusy}}
		}
	})

	spec := policies.PolicySpec{Name: "closed", Expression: "false"}
	w.Check(testbed.ErrorOf(w.Engine.Policies.CreatePolicy(t.Context(), w.UserNamed("ada", entity.Admin), spec)))
}
