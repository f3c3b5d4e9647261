package console

import (
	"net/url"
	"slices"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// TestAuditPagingWithHiddenReads pages through a log and expects every visible record exactly once, even across a run of
// routine reads that is longer than one scan.
func TestAuditPagingWithHiddenReads(t *testing.T) {
	var log []wire.AuditRecord
	var want []uint64
	for i := range uint64(2000) {
		r := wire.AuditRecord{Sequence: i, Subject: "user_1", Action: "context.list", Result: "success"}
		if i%3 == 0 && (i < 400 || i > 1700) {
			r.Action, want = "context.rotate", append(want, i)
		}
		log = append(log, r)
	}
	got, totalHidden := pageThrough(t, auditView{viewer: "user_1", hideHousekeeping: true}, log, len(log))
	if !slices.Equal(got, want) || totalHidden != len(log)-len(want) {
		t.Errorf("got %v and %d hidden, want %v", got, totalHidden, want)
	}
}

func TestIsRoutineRead(t *testing.T) {
	for _, tt := range []struct {
		subject, action, resource, result string
		want                              bool
	}{
		{"user_1", "user.list", "", "success", true},
		{"user_1", "audit.search", "", "success", true},
		{"user_1", "audit.search", "usage", "success", true},
		{"user_1", "audit.usage", "usage", "success", true},
		{"user_1", "user.list", "", "denied", false},
		{"user_2", "user.list", "", "success", false},
		{"app_1", "key.list", "", "success", false},
		{"user_1", "audit.search", "subject=user_2", "success", false},
		{"user_1", "backup.read", "", "success", false},
	} {
		if got := isRoutineRead(&wire.AuditRecord{Subject: tt.subject, Action: tt.action, Resource: tt.resource, Result: tt.result}, "user_1"); got != tt.want {
			t.Errorf("isRoutineRead(%+v): got %t, want %t", tt, got, tt.want)
		}
	}
}

func TestOpeningAPageIsRoutine(t *testing.T) {
	for _, view := range views() {
		if view.permission != "" && !isRoutineRead(&wire.AuditRecord{Subject: "u", Action: string(view.permission), Result: "success"}, "u") {
			t.Errorf("%s: %s is not declared as a read", view.path, view.permission)
		}
	}
}

func TestAuditDatesAreMarkedForConversion(t *testing.T) {
	s := newProcedureSite(t)
	text := s.open("/console/audit", nil, "Audit log")

	for _, name := range []string{"from", "to"} {
		s.find(text, `name="`+name+`"[^>]* (data-local-date)`)
	}
}

func TestAuditFilter(t *testing.T) {
	f := parseAuditFilter(url.Values{"range": {"1h"}, "subject": {"user_deleted"}, "result": {"denied"}, "code": {" "}, "after": {"old"}})
	if got, want := f.query(testNow), (wire.AuditQuery{From: stamp(-time.Hour), Subject: "user_deleted", Result: "denied"}); got != want {
		t.Errorf("query: got %+v, want %+v", got, want)
	}
	if got, want := f.url("after", "new"), "/console/audit?after=new&range=1h&result=denied&subject=user_deleted"; got != want {
		t.Errorf("next page: got %s, want %s", got, want)
	}
	form := f.form(new(request))
	var selected []string
	for _, picker := range form.Fields {
		if picker.Value != "" {
			selected = append(selected, picker.Name+"="+picker.Value)
		}
		for _, c := range picker.Choices {
			if c.Selected {
				selected = append(selected, picker.Name+"="+c.Value)
			}
		}
	}
	if want := []string{"range=1h", "category=", "subject=user_deleted", "result=denied"}; !slices.Equal(selected, want) || form.AdvancedOpen {
		t.Errorf("selected %v, want %v; advanced filters expanded: %t", selected, want, form.AdvancedOpen)
	}
	if q := parseAuditFilter(url.Values{"exact_action": {"on"}}).query(testNow); !q.ExactAction {
		t.Error("the query ignores exact_action")
	}
	if f.Set("code", "forbidden"); !f.form(new(request)).AdvancedOpen {
		t.Error("an active advanced filter is collapsed")
	}
}
