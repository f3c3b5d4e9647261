package main

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestHealthyClusterStatusIsBrief(t *testing.T) {
	s := wire.Cluster{
		Voters: 1, Healthy: 1, FaultTolerance: "none",
		Members:     []wire.ClusterMember{{ID: "node_1", Now: &wire.MemberState{}}},
		DualControl: &wire.DualControl{Summary: "in force", EmergencyRoutes: []string{"the host"}},
		Health: &wire.HealthReport{
			Status: wire.HealthHealthy, Summary: "Healthy.", Nodes: []wire.NodeHealth{{State: wire.StateOperational}},
		},
	}
	labels := func(verbose bool) string {
		var list []string
		for _, row := range clusterStatusView(s, verbose) {
			if len(row) > 0 {
				list = append(list, cellText(row[0]))
			}
		}
		return strings.Join(list, ", ")
	}

	if got, want := labels(false), "health, ID, node_1, dual control"; got != want {
		t.Errorf("got the rows %q, want %q", got, want)
	}
	if got := labels(true); !strings.Contains(got, "emergency route") {
		t.Errorf("verbose: got the rows %q, want the emergency route", got)
	}

	s.HSMWarning = "one HSM"
	s.Notices = []wire.Reason{{Code: "a"}}
	s.Health.Nodes[0].Findings = []wire.Reason{{Code: "b"}}
	if got, want := labels(false), "health, HSM redundancy, notice, member, finding, ID, node_1, dual control"; got != want {
		t.Errorf("with findings: got the rows %q, want %q", got, want)
	}
}
