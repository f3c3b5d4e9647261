package api_test

import (
	"net/http"
	"strings"
	"testing"

	"cryptoserve/engine/auditquery"
)

// TestAuditLines: lines come as they are, and not as one JSON value.
func TestAuditLines(t *testing.T) {
	f := newFixture(t)
	get := func(query string) answer {
		return f.do(t, "GET", "/api/v1/audit/lines", "", func(r *http.Request) { r.URL.RawQuery = query })
	}
	a := get("node=node-1&after=3&last=9")
	if a.StatusCode != http.StatusOK || a.Header.Get("Content-Type") != "application/x-ndjson" || string(a.body) != `{"v":1,"seq":7,"hash":"ab"}`+"\n" {
		t.Errorf("%s, %s: %s", a.Status, a.Header.Get("Content-Type"), a.body)
	}
	if want := (auditquery.LinesRequest{Node: "node-1", After: 3, Last: 9}); f.engine.got != want {
		t.Errorf("the engine was asked for %+v, want %+v", f.engine.got, want)
	}
	for _, query := range []string{"after=-1", "after=x", "last=99999999999999999999", "limit=3", "node=a&node=b"} {
		name, _, _ := strings.Cut(query, "=")
		if p := get(query).problem(t); p.Status != http.StatusBadRequest || len(p.Errors) != 1 || p.Errors[0].Field != name {
			t.Errorf("%s: %+v", query, p)
		}
	}
}
