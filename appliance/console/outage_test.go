package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func withoutQuorum(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/health/state":
		_, _ = io.WriteString(w, `{"state":"failed","reasons":[{"code":"stale-replica",`+
			`"detail":"node-2 is unreachable.","next_step":"Start node-2."}]}`)
	case "/health/ready":
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"status":"unavailable"}`)
	default:
		w.Header().Set("Content-Type", client.ProblemType)
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"code":"stale-replica","detail":"stale","state":"failed","retryable":true}`)
	}
}

func TestPagesNameTheRecoveryStepWithoutQuorum(t *testing.T) {
	for _, request := range []string{"GET /console/nodes", "GET /console/sign-in", "POST /console/sign-in"} {
		method, path, _ := strings.Cut(request, " ")
		v, w := visitWith(t, withoutQuorum, path), httptest.NewRecorder()
		v.r.Method = method
		v.console.ServeHTTP(w, v.r)
		text := w.Body.String()
		if !strings.Contains(text, "“failed”") || !strings.Contains(text, "start or unseal") || strings.Contains(text, "temporary") {
			t.Errorf("%s: want the state and the next step: %s", request, text)
		}
		if strings.Contains(text, "node-2") {
			t.Errorf("%s: the page names another node: %s", request, text)
		}
		if !strings.Contains(text, findingHelp("stale-replica").URL) || !strings.Contains(text, "/runbooks/quorum-loss") {
			t.Errorf("%s: want a link to the runbook: %s", request, text)
		}
	}
}

func TestUnreportedStatusIsUnknown(t *testing.T) {
	member := &wire.ClusterMember{ID: "node_1", Now: &wire.MemberState{}}
	sections := nodeStatusSections(visitWith(t, nil, "/"), &wire.Cluster{}, member)
	if !strings.HasPrefix(sections[0].Text[0], "Unknown") {
		t.Errorf("got the findings %q, want unknown", sections[0].Text)
	}
	for _, s := range sections {
		for _, f := range s.Facts {
			if f.Value.Text != "unknown" && f.Name != "Next step" {
				t.Errorf("%s: got %s %q, want unknown", s.Title, f.Name, f.Value.Text)
			}
		}
	}
}
