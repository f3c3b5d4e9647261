package console

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/tools/dev/testenv"
)

// TestEveryObjectPageHasAProfile also checks that the pages survive a failed audit search.
func TestEveryObjectPageHasAProfile(t *testing.T) {
	testenv.Convention(t)
	exempt := []string{
		"approvals/{id}", "nodes/{id}", "policies/{name}", "usage/{month}", // no grant applies to them
		"key-stores/{name}", "secret-stores/{name}", "contexts/{name}/certificates", // lists
		"versions/{id}",            // part of a context or key
		"cluster-settings/{group}", // a form
	}
	c, err := New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/api/v1/audit" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		_, _ = io.WriteString(w, `{"id":"a","name":"a","context":"a","store":"a","path":"a"}`)
	}), Site{}, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`can use.*(used it| did)\|[^|]*recent use is unknown.*would break`)
	for _, view := range views() {
		if !strings.Contains(view.path, "/{") || view.permission == "" || slices.Contains(exempt, view.path) {
			continue
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		r.AddCookie(&http.Cookie{Name: sessionCookie, Value: "token"})
		for _, name := range []string{"id", "name", "path"} {
			r.SetPathValue(name, "a")
		}
		v := c.newRequest(httptest.NewRecorder(), r)
		v.user = &wire.WhoAmIResponse{Actions: []string{string(rbac.SearchAudit)}}
		p, err := view.show(v)
		if err != nil {
			t.Fatalf("%s: %v", view.path, err)
		}
		var outline []string
		for _, s := range p.Sections {
			outline = append(outline, s.Title)
			for _, a := range s.Alerts {
				outline = append(outline, a.Lines...)
			}
		}
		if !want.MatchString(strings.Join(outline, "|")) {
			t.Errorf("%s must call profileSections or be exempt: %q", view.path, outline)
		}
		for _, role := range parseRoles([]string{"operator", "backup"}) {
			if slices.Contains(rbac.Actions(role), view.permission) {
				t.Errorf("%s may open %s but not review access", role, view.path)
			}
		}
	}
}

func TestRecentUseStatesWhatItCovers(t *testing.T) {
	u := &recentUse{useSummary: useSummary{now: testNow}}
	v := &request{r: httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/console/keys/a?use_from=10", nil)}
	for i := range 25 {
		u.Groups = append(u.Groups, wire.AuditGroup{Count: 2, Last: wire.AuditRecord{Subject: strconv.Itoa(i)}})
	}
	u.Hours = []wire.AuditHour{{Start: stamp(-19 * 24 * time.Hour), Count: 1}, {Start: stamp(0), Count: 49}}
	if c := u.chart(); c.Period != "20 days" || len(c.Bars) != 2 || len(v.useAlerts(u)) > 0 ||
		!strings.Contains(u.coverage(), "50 requests in the last 30 days") {
		t.Errorf("complete: %q, %+v", u.coverage(), c)
	}
	callers := u.groupBy(func(r *wire.AuditRecord) string { return r.Subject })
	page := v.groupsTable(callers, "use_from", "Caller", func(g *useGroup) cell { return text(g.key) })
	if page.Rows[0][0].Text != "10" || page.NextURL != "/console/keys/a?use_from=20" {
		t.Errorf("the second page of callers is %+v", page)
	}
	u.Next, u.Missing = "more", []wire.AuditMissing{{Node: "node-2"}}
	if a := v.useAlerts(u); len(a) != 2 || len(a[0].Buttons) != 1 || a[1].Buttons[0].URL != "/console/keys/a?use_after=more" ||
		strings.Contains(u.coverage(), "in the last") || strings.Contains(u.coverage(), "all nodes") {
		t.Errorf("incomplete: %q, %+v", u.coverage(), a)
	}
}
