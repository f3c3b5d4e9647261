package main

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestVersionViewsShowAForcedDestruction(t *testing.T) {
	v := wire.Version{DestroyAt: "2027-01-05T10:00:00Z", DestroyForced: true}
	if got := fmt.Sprint(versionView(v)); !strings.Contains(got, "forced no use or attempt delays its date") {
		t.Errorf("got %s, want the destruction marked as forced", got)
	}
}

func TestHealthyStatusSaysWhyATaskWaits(t *testing.T) {
	status := wire.Cluster{
		Health:  &wire.HealthReport{Status: wire.HealthHealthy},
		Backlog: []wire.Backlog{{Type: "destruction", Waiting: 1, Reason: "it was used"}},
	}
	if got := fmt.Sprint(clusterStatusView(status, false)); !strings.Contains(got, "1 waiting, because it was used") {
		t.Errorf("got %s, want the reason", got)
	}
}
