package console

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// TestEveryObjectPageHasAProfile also checks that the pages survive a failed audit search.
func TestEveryObjectPageHasAProfile(t *testing.T) {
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
	}), false, slog.New(slog.DiscardHandler))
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
	u := recentUse{now: testNow}
	u.Records = []wire.AuditRecord{{Time: stamp(time.Second)}, {Time: stamp(-2 * time.Hour)}}
	if c := u.chart(); c.Period != "24 h" || len(c.Bars) != 2 || !strings.Contains(u.coverage(), "2 requests in the last 30 days") {
		t.Errorf("complete: %q, %+v", u.coverage(), c)
	}
	u.Next, u.Missing = "more", []wire.AuditMissing{{Node: "node-2"}}
	if c := u.chart(); c.Period != "2 h" || strings.Contains(u.coverage(), "30 days") || strings.Contains(u.coverage(), "all nodes") {
		t.Errorf("incomplete: %q, %+v", u.coverage(), c)
	}
}
