package console

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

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

func TestContinuedUseAddsUpItsParts(t *testing.T) {
	c := consoleOver(t, func(w http.ResponseWriter, r *http.Request) {
		n, _ := strconv.Atoi(r.URL.Query().Get("after"))
		at, count := stamp(-time.Duration(n)*time.Hour), 2<<n
		part := wire.AuditResponse{
			Groups: []wire.AuditGroup{{Count: count, Succeeded: true, Last: wire.AuditRecord{Subject: "app", Time: at}}},
			Hours:  []wire.AuditHour{{Start: at, Count: count}},
		}
		if n < 2 {
			part.Next = strconv.Itoa(n + 1)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(part)
	})
	for _, step := range []struct {
		user, target, want string
		hours              int
	}{
		{"ann", "/a", "2 requests in the newest part", 1},
		{"ann", "/a?use_after=1", "6 requests in the newest part", 2},
		{"bob", "/a?use_after=2", "2 requests in the newest part", 1},
		{"ann", "/a?use_after=2", "14 requests in the last 30 days", 3},
		{"ann", "/a?use_after=2&use_from=10", "14 requests in the last 30 days", 3},
		{"ann", "/b?use_after=2", "2 requests in the newest part", 1},
	} {
		u := auditorRequest(t, c, step.user, step.target).loadRecentUse(&profile{records: recordsOf("object", "key:a")})
		if !strings.HasPrefix(u.coverage(), step.want) || len(u.Hours) != step.hours ||
			len(u.Groups) != 1 || u.Groups[0].Last.Time != stamp(0) {
			t.Errorf("got %q, %v and %d groups, want %+v and the newest record", u.coverage(), u.Hours, len(u.Groups), step)
		}
	}
}

func TestUseSummaryKeepsWarningsAndIsBounded(t *testing.T) {
	var before useSummary
	before.Warnings = []string{"a gap"}
	for i := range maxSummaryGroups {
		before.Groups = append(before.Groups, wire.AuditGroup{Last: wire.AuditRecord{Subject: strconv.Itoa(i)}})
	}
	sum := before.plus(wire.AuditResponse{Groups: make([]wire.AuditGroup, 1)}, "subject")
	if len(sum.Groups) != maxSummaryGroups || len(sum.Warnings) != 2 {
		t.Errorf("got %d groups and %q, want %d and two warnings", len(sum.Groups), sum.Warnings, maxSummaryGroups)
	}
}
