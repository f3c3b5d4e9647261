package main

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/command"
)

func TestRollingUpgradeNeedsTheMinimumVersion(t *testing.T) {
	const tooOld = command.MinimumVersion - 1
	current := wire.ClusterMember{Name: "current", Status: "active", CommandVersion: command.MinimumVersion}
	old := wire.ClusterMember{Name: "behind", Status: "active", CommandVersion: tooOld}
	standby := wire.ClusterMember{Name: "standby", Status: "active", CommandVersion: tooOld, Standby: true}
	removed := wire.ClusterMember{Name: "removed", Status: "removed", CommandVersion: tooOld}

	for name, members := range map[string][]wire.ClusterMember{
		"only old standbys and removed members": {current, current, standby, removed},
		"a single node, which waits for nobody": {old, standby},
	} {
		if err := checkRollingUpgrade(&wire.Cluster{Members: members}); err != nil {
			t.Errorf("%s: got %v, want success", name, err)
		}
	}

	err := checkRollingUpgrade(&wire.Cluster{Members: []wire.ClusterMember{current, old, standby}})
	if err == nil || !strings.HasSuffix(err.Error(), ": behind") || !strings.Contains(hintFor(err), "Upgrade offline") {
		t.Errorf("got %v, want the old member and the offline procedure", err)
	}
}
