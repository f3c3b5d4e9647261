package membership_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

func TestShutdownCluster(t *testing.T) {
	t.Parallel()
	var stopped []string
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Membership.Shutdown = func(_ context.Context, ids []string, _ string) []error {
			stopped = ids
			return []error{nil, errors.New("unreachable")}
		}
	})
	c.AddMember(2)
	c.Raft.Set("node_1", "node_2")

	viewer := c.UserNamed("viewer", entity.Viewer)
	if _, err := c.Engine.Membership.ShutdownCluster(t.Context(), viewer); !errors.Is(err, fault.Forbidden) {
		t.Errorf("as a viewer: %v", err)
	}
	if stopped != nil {
		t.Fatalf("a rejected shutdown stopped %v", stopped)
	}

	c.Raft.Statuses[1].Reachable = false
	nodes, err := c.Engine.Membership.ShutdownCluster(t.Context(), c.Operator)
	if err != nil || !slices.Equal(stopped, []string{"node_1", "node_2"}) ||
		nodes[0].Reason != "" || nodes[1].Reason == "" {
		t.Errorf("stopped %v, returned %+v, %v", stopped, nodes, err)
	}
}
