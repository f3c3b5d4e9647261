package finding

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/membership"
)

func nodeWith(name string, list ...Finding) wire.NodeHealth {
	return wire.NodeHealth{ID: name, Name: name, State: wire.StateOperational, Findings: Reasons(list)}
}

// placesOf returns the nodes under which a report lists a code, and "cluster" for each cluster-wide entry.
func placesOf(report wire.HealthReport, code string) string {
	var places []string
	for _, n := range append(slices.Clone(report.Nodes), wire.NodeHealth{Name: "cluster", Findings: report.Findings}) {
		for _, r := range n.Findings {
			if r.Code == code {
				places = append(places, n.Name)
			}
		}
	}
	return strings.Join(places, " ")
}

func TestEveryFindingOfAPeerIsReported(t *testing.T) {
	for _, k := range Kinds {
		f := Finding{Code: k.Code, Detail: "The detail."}
		one, all, status := "b", "a b c", wire.HealthProblems
		if k.Scope == Cluster {
			one, all = "cluster", "cluster"
		}
		if k.Urgency == Notice {
			status = wire.HealthHealthy
		}
		report := Report([]wire.NodeHealth{nodeWith("a"), nodeWith("b", f), nodeWith("c")}, nil, "")
		if got := placesOf(report, k.Code); got != one || report.Status != status {
			t.Errorf("%s on b is listed under %q as %s, want %q as %s", k.Code, got, report.Status, one, status)
		}
		if strings.HasPrefix(report.Summary, "Healthy") != (k.Urgency == Notice) {
			t.Errorf("%s has the summary %q", k.Code, report.Summary)
		}
		report = Report([]wire.NodeHealth{nodeWith("c", f), nodeWith("a", f), nodeWith("b", f)}, nil, "")
		if got := placesOf(report, k.Code); got != all {
			t.Errorf("%s on every node is listed under %q, want %q", k.Code, got, all)
		}
		if k.Acceptable && k.Scope != Cluster {
			t.Errorf("%s is acceptable, so the leader must see it: its scope must be Cluster", k.Code)
		}
	}
}

func TestNodeThatDoesNotReportIsNotHealthy(t *testing.T) {
	for want, silent := range map[string]wire.NodeHealth{
		wire.HealthUnknown: {State: wire.HealthUnknown}, wire.HealthProblems: Unreachable(),
	} {
		silent.Name = "b"
		report := Report([]wire.NodeHealth{nodeWith("a"), silent}, nil, "")
		if report.Status != want || strings.HasPrefix(report.Summary, "Healthy") {
			t.Errorf("got %+v, want the status %s", report, want)
		}
	}
}

func TestAcceptanceAppliesToOneCondition(t *testing.T) {
	const code = "failure-tolerance-reduced"
	accepted := []entity.AcceptedFinding{{Code: code, Detail: "2 of 2"}}
	report := Report([]wire.NodeHealth{nodeWith("a", Finding{Code: code, Detail: "2 of 2"})}, accepted, "")
	if report.Status != wire.HealthHealthy || len(report.Accepted) != 1 {
		t.Errorf("the accepted condition: %+v", report)
	}
	report = Report([]wire.NodeHealth{nodeWith("a", Finding{Code: code, Detail: "1 of 1"})}, accepted, "")
	if report.Status != wire.HealthProblems || len(report.Accepted) != 0 || len(report.Acceptable) != 1 {
		t.Errorf("another condition: %+v", report)
	}
}

func TestCheckTolerance(t *testing.T) {
	const reduced = "failure-tolerance-reduced"
	active := func(joined int64) entity.Member { return entity.Member{Status: entity.MemberActive, JoinedAt: joined} }
	removed := entity.Member{Status: entity.MemberRemoved, JoinedAt: 1, RemovedAt: 10}
	standby := removed
	standby.Standby = true
	for _, tt := range []struct {
		name            string
		voters, healthy int
		members         []entity.Member
		want            string
	}{
		{"five healthy", 5, 5, nil, ""},
		{"one of five down", 5, 4, nil, reduced},
		{"two of five down", 5, 3, nil, "no-spare-node"},
		{"a third node is joining", 2, 2, []entity.Member{active(1), active(2), active(3)}, ""},
		{"one of three removed", 2, 2, []entity.Member{active(1), active(2), removed}, reduced},
		{"one of the other two is unhealthy", 2, 1, []entity.Member{active(1), active(2), removed}, reduced},
		{"its replacement is catching up", 2, 2, []entity.Member{active(1), active(2), removed, active(11)}, reduced},
		{"replaced after the removal", 3, 3, []entity.Member{active(1), active(2), removed, active(11)}, ""},
		{"replaced before the removal", 3, 3, []entity.Member{active(1), active(2), removed, active(9)}, ""},
		{"a new cluster was forced", 1, 1, []entity.Member{active(1), removed, removed}, reduced},
		{"a standby was removed", 2, 2, []entity.Member{active(1), active(2), standby}, ""},
	} {
		s := &membership.ClusterStatus{
			Quorum: membership.Quorum{Voters: tt.voters, Healthy: tt.healthy, Majority: tt.voters/2 + 1},
		}
		for i := range tt.members {
			s.Members = append(s.Members, membership.MemberInfo{Record: &tt.members[i]})
		}
		got := ""
		for _, f := range checkTolerance(s) {
			got += f.Code
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
