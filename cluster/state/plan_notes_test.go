package state

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/engine/record/entity"
)

// reporter returns a planner that can only report.
func reporter(t *testing.T, detail entity.PlanDetail) *planner {
	t.Helper()
	b := backupOf(world(t))
	p := &planner{source: b, result: b.view, backup: &side{View: b.view}}
	p.Detail = detail
	return p
}

func TestPlanShowsValuesUnlessWithheld(t *testing.T) {
	old := &entity.Application{
		Tenant: "ten-a", ID: "app_private", Name: "private", Description: "private",
		Grants: []entity.Grant{{Context: "private", Encrypt: true, Decrypt: true}},
	}
	next := *old
	next.Description, next.Grants = "100% private", []entity.Grant{{Context: "private", Decrypt: true}}
	for visible, want := range map[bool]string{
		true:  "so it loses permissions [description: private -> 100% private; grants.private: encrypt,decrypt -> decrypt]",
		false: "so it loses permissions (tenant ",
	} {
		p := reporter(t, entity.DetailAll)
		p.source.LimitNames(func(string) bool { return visible })
		p.noteChange(write{tablesByName[tableApplications], old, &next}, "changes")
		if stops := p.plan.Entries(entity.PlanStops); len(stops) != 1 || !strings.Contains(stops[0].Text, want) {
			t.Errorf("got %+v, want one entry with %q", p.plan.Changed, want)
		}
		if whole := fmt.Sprint(p.plan); strings.Contains(whole, "private") != visible {
			t.Errorf("names are visible: %v, but the plan is %s", visible, whole)
		}
	}
}

func TestPlanDetail(t *testing.T) {
	const n = 3 * entity.ListingMax
	users, user := tablesByName[tableUsers], &entity.User{Tenant: "ten-a", Name: "u"}
	for detail, want := range map[entity.PlanDetail][2]int{
		entity.DetailAll: {n, n}, entity.DetailChanges: {n, entity.ListingMax},
		entity.DetailBrief: {entity.ListingMax, entity.ListingMax},
	} {
		p := reporter(t, detail)
		for range n {
			p.note(&p.plan.Changed, users, user, "is disabled")
			p.note(&p.plan.Added, users, user, restoredAsIs)
		}
		if got := [2]int{len(p.plan.Changed.Entries), len(p.plan.Added.Entries)}; got != want {
			t.Errorf("detail %d: got %v changes and additions, want %v", detail, got, want)
		}
		if got := p.plan.Totals[entity.PlanAdded].ByKind; !reflect.DeepEqual(got, map[string]int{"user": n}) {
			t.Errorf("detail %d: counted %v, want %d users", detail, got, n)
		}
		p.note(&p.plan.Added, users, user, "is restored as disabled")
		p.warn(&p.plan.Skipped, users, user, "is locked out")
		if len(p.plan.Entries(entity.PlanChanged)) != 1 ||
			p.plan.Entries(entity.PlanStops)[0].Text != "user u is locked out" {
			t.Errorf("detail %d: long lists hide an altered addition or a warning", detail)
		}
	}
}
