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
		if reloads := strings.Contains(text, `data-watch="outage"`); reloads != (method == http.MethodGet) {
			t.Errorf("%s: only the response to a GET request must recover automatically: %s", request, text)
		}
		if strings.Contains(text, "node-2") {
			t.Errorf("%s: the page names another node: %s", request, text)
		}
		if !strings.Contains(text, findingHelp("stale-replica").URL) || !strings.Contains(text, "/runbooks/quorum-loss") {
			t.Errorf("%s: want a link to the runbook: %s", request, text)
		}
	}
}

func TestWaitingForAnUpgradeIsNoQuorumLoss(t *testing.T) {
	outage := describeOutage(&wire.State{State: wire.StateFailed, Reasons: []wire.Reason{{Code: "members-outdated"}}})

	if text := strings.Join(outage.Lines, " "); !strings.Contains(text, "this release") || strings.Contains(text, "quorum") {
		t.Errorf("got %q, want the upgrade as the cause", text)
	}
	if len(outage.Buttons) != 1 || !strings.HasSuffix(outage.Buttons[0].URL, "#cryptoservemembersoutdated") {
		t.Errorf("got the links %+v, want only the finding's runbook", outage.Buttons)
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

func TestChartsStateTheirGaps(t *testing.T) {
	c := healthyCluster()
	c.Members[0].Process = &wire.NodeProcess{UptimeSeconds: 7200}
	s := clusterActivitySection(c, testNow)
	if len(s.Alerts)+len(s.Text) > 0 || s.Charts[0].Latest != "0 requests/s" {
		t.Errorf("an idle cluster: got %+v, want a rate of 0 without a caveat", s)
	}

	disconnect(c, 1)
	c.Members[0].Process.UptimeSeconds = 10
	s = clusterActivitySection(c, testNow)
	if len(s.Alerts) != 1 || len(s.Text) != 1 || s.Charts[0].Latest != "no data" {
		t.Errorf("a missing and a restarted node: got %+v, want both caveats and no rate", s)
	}
}

func TestNodePageAgreesWithTheDashboard(t *testing.T) {
	s := newProcedureSite(t)
	s.cluster.Members[2].Now = &wire.MemberState{Reason: "connection refused"}
	s.cluster.Health = &wire.HealthReport{
		Findings: []wire.Reason{{Code: "slow-disk", Detail: "node-2 took 70ms.", Urgency: "ticket"}},
		Nodes:    []wire.NodeHealth{{ID: "node-2", State: wire.StateOperational}, {ID: "node-1", State: wire.StateSealed}},
	}

	if text := s.open("/console/nodes/node-2", nil, "node-2 took 70ms"); strings.Contains(text, "no findings") {
		t.Errorf("the page of a slow node reports no findings: %s", text)
	}
	s.open("/console/nodes/node-1", nil, `href="https://node-1:8443/console/">Unseal node-1`)
}

func TestSignedOutPagesWatchTheNode(t *testing.T) {
	s := newProcedureSite(t)
	s.open(signInPath, nil, `data-watch="content"`)

	v := visitWith(t, withoutQuorum, pageURL())
	v.r.Header = http.Header{backgroundHeader: {"1"}}
	w := httptest.NewRecorder()
	v.console.ServeHTTP(w, v.r)
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "cannot reach a quorum") {
		t.Errorf("got status %d, want the outage page: %s", w.Code, w.Body)
	}
}

func TestBackgroundRequestsMarkTheirAPICalls(t *testing.T) {
	for _, want := range []string{"", "1"} {
		got := "no call"
		v := visitWith(t, func(w http.ResponseWriter, r *http.Request) {
			got = r.Header.Get("Console-Background")
			withoutQuorum(w, r)
		}, pageURL("nodes"))
		v.r.Header.Set(backgroundHeader, want)

		v.console.ServeHTTP(httptest.NewRecorder(), v.r)
		if got != want {
			t.Errorf("the API got the header %q, want %q", got, want)
		}
	}
}
