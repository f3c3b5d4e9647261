package api_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"cryptoserve/api/apitest"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/danger"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

func anActPlan(target string) *danger.Plan {
	return &danger.Plan{
		Act: "context.delete", Target: target, Name: target, Level: rights.ConfirmName, Effects: []danger.Effect{{Text: "It is gone.", Fact: "gone"}}, Approvers: 2,
	}
}

func (s *standIn) PlanAct(_ context.Context, c *usecase.Call, act, target string) (*danger.Plan, error) {
	return with(s, c, []any{act, target}, anActPlan(target))
}

// CheckPlan knows only one plan.
func (s *standIn) CheckPlan(_ context.Context, _ *usecase.Call, _ rights.Action, seen string) error {
	if now := anActPlan("invoices"); seen != now.Digest() {
		return &danger.Changed{Plan: now}
	}
	return nil
}

func actCases(*fixture) (cases map[string]useCase, fail map[string]map[int]fault.Kind) {
	plan := wire.ActPlan{
		Act: "context.delete", Target: "invoices", Name: "invoices", Level: 2, Effects: []string{"It is gone."}, Approvers: 2, Plan: anActPlan("invoices").Digest(),
	}
	return map[string]useCase{
		"planAct": {
			"POST", "/api/v1/plan", wire.ActRequest{Act: "context.delete", Target: "invoices"}, []any{"context.delete", "invoices"}, 200, "", plan,
		},
	}, map[string]map[int]fault.Kind{"planAct": finding}
}

// TestActsAsSeen: a change whose caller has seen another plan is refused with the new one, before anything is done.
func TestActsAsSeen(t *testing.T) {
	f := newFixture(t)
	const path = "/api/v1/contexts/invoices/rotate"
	send := func(plan string) answer {
		return f.do(t, http.MethodPost, path, "", func(r *http.Request) { r.Header.Set(wire.PlanHeader, plan) })
	}
	if a := send(anActPlan("invoices").Digest()); a.StatusCode != http.StatusOK {
		t.Errorf("as seen: %s %s", a.Status, a.body)
	}
	if a := send(anActPlan("other").Digest()); a.StatusCode != http.StatusBadRequest {
		t.Errorf("the plan of another context: %s %s", a.Status, a.body)
	}
	before := anActPlan("invoices")
	before.Approvers = 1
	a := send(before.Digest())
	var p wire.Problem
	if err := json.Unmarshal(a.body, &p); err != nil || a.StatusCode != http.StatusConflict || p.ActPlan == nil || p.ActPlan.Plan != anActPlan("invoices").Digest() {
		t.Errorf("after a change: %s %s", a.Status, a.body)
	}
	if a := f.do(t, http.MethodGet, "/api/v1/contexts", "", func(r *http.Request) { r.Header.Set(wire.PlanHeader, "x") }); a.StatusCode != http.StatusOK {
		t.Errorf("reading: %s %s", a.Status, a.body)
	}
}

// TestActsOfTheDocument: the document names the acts that have a plan.
func TestActsOfTheDocument(t *testing.T) {
	document, err := apitest.Load()
	if err != nil {
		t.Fatal(err)
	}
	schema, err := document.RequestSchema(http.MethodPost, "/api/v1/plan")
	if err != nil {
		t.Fatal(err)
	}
	resolved := func(s *jsonschema.Schema) *jsonschema.Schema {
		for s.Ref != nil {
			s = s.Ref
		}
		return s
	}
	var named, planned []string
	for _, v := range resolved(resolved(schema).Properties["act"]).Enum.Values {
		named = append(named, v.(string))
	}
	for i := range danger.All {
		if a := &danger.All[i]; a.Planned() {
			planned = append(planned, a.Name)
		}
	}
	if !slices.Equal(named, planned) {
		t.Errorf("the document names %v, the table has %v", named, planned)
	}
}
