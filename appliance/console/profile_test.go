package console

import (
	"encoding/json"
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
		"approvals/{id}", "nodes/{id}", "policies/{name}", "usage/{month}", "tenant-deletions/{id}", // no grant applies to them
		"key-stores/{name}", "secret-stores/{name}", "contexts/{name}/certificates", // lists
		"versions/{id}",                     // part of a context or key
		"cluster-settings/{group}",          // a form
		"contexts/{name}/certificates/{id}", // a download
	}
	c, err := New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasPrefix(r.URL.Path, "/api/v1/audit") {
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

func consoleOver(t *testing.T, api http.HandlerFunc) *Console {
	t.Helper()
	c, err := New(api, Site{}, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	c.scratch = t.TempDir() // New has removed the first
	return c
}

func auditorRequest(t *testing.T, c *Console, user, target string) *request {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, nil)
	r.AddCookie(&http.Cookie{Name: sessionCookie, Value: user})
	v := c.newRequest(httptest.NewRecorder(), r)
	v.user = &wire.WhoAmIResponse{User: wire.User{ID: user}, Actions: []string{string(rbac.SearchAudit)}}
	return v
}

func TestRecentUseStatesWhatItCovers(t *testing.T) {
	day := func(age int) string { return time.Now().UTC().AddDate(0, 0, -age).Format(time.DateOnly) }
	found := wire.AuditUsageResponse{Days: []wire.AuditDay{{Day: day(19), Count: 1}, {Day: day(0), Count: 49}}}
	for i := range 25 {
		found.Usage = append(found.Usage, wire.AuditUsage{Subject: strconv.Itoa(i), Calls: 2})
	}

	c := consoleOver(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(found)
	})
	show := func() section {
		v, p := auditorRequest(t, c, "ann", "/console/keys/a?use_from=10"), &profile{records: recordsOf("object", "key:a")}
		s, err := v.recentUseSection(p, v.loadRecentUse(p))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}

	s := show()
	if s.Text[0] != "50 uses in the last 30 days, according to the audit logs of all nodes." || len(s.Charts[0].Bars) != 2 {
		t.Errorf("complete: %+v", s)
	}
	if s.Table.Rows[0][0].Text != "10" || s.Table.NextURL != "/console/keys/a?use_from=20" {
		t.Errorf("the second page of callers is %+v", s.Table)
	}

	found.Missing, found.Warnings = []wire.AuditMissing{{Node: "node-2"}}, []string{"a gap"}
	if s := show(); len(s.Alerts) != 2 || strings.Contains(s.Text[0], "all nodes") {
		t.Errorf("incomplete: %+v", s)
	}
}
