package appliance

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/cluster"
)

func TestStatusNamesResumeCommand(t *testing.T) {
	blocked := cluster.Status{Waits: true, Blocked: &cluster.Blockage{}}
	rolledBack := cluster.Status{Waits: true, Blocked: &cluster.Blockage{RolledBack: true}}
	for _, c := range []struct {
		status       cluster.Status
		socket, want string
	}{
		{blocked, wire.NodeSocket, "'cryptoserve cluster resume'"},
		{blocked, "/tmp/a/node.sock", "'cryptoserve cluster resume --socket /tmp/a/node.sock'"},
		{blocked, "/tmp/a b/node.sock", `'cryptoserve cluster resume --socket "/tmp/a b/node.sock"'`},
		{rolledBack, wire.NodeSocket, "'cryptoserve cluster resume --accept-data-loss'"},
		{blocked, "", ""},
		{cluster.Status{Waits: true}, wire.NodeSocket, ""}, // no quorum
		{cluster.Status{}, wire.NodeSocket, ""},            // catching up
	} {
		got := votelessNextStep(c.status, c.socket)
		if !strings.Contains(got, c.want) || strings.Contains(got, "cluster resume") != (c.want != "") {
			t.Errorf("%+v with socket %q: %s", c.status, c.socket, got)
		}
	}
}

func TestSplitBrainFindingExpires(t *testing.T) {
	seen := &splitBrain{at: time.Now()}
	if seen.trouble(seen.at.Add(splitBrainHold)) == nil {
		t.Error("a recent observation is not reported")
	}
	if seen.trouble(seen.at.Add(splitBrainHold+time.Second)) != nil {
		t.Error("an old observation is still reported")
	}
}
