package engine_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

func TestShutdownCluster(t *testing.T) {
	t.Parallel()
	var stopped []string
	c := newClusterFixture(t, func(cfg *engine.Config) {
		cfg.Shutdown = func(_ context.Context, ids []string, _ string) []error {
			stopped = ids
			return []error{nil, errors.New("unreachable")}
		}
	})
	c.addMember(2)
	c.fleet.set("node_1", "node_2")
	c.fleet.nodes[0].CommandVersion, c.fleet.nodes[1].CommandVersion = 4, 3

	viewer := c.userNamed("viewer", entity.Viewer)
	if _, err := c.engine.ShutdownCluster(t.Context(), viewer); !errors.Is(err, fault.Forbidden) {
		t.Errorf("as a viewer: %v", err)
	}
	if _, err := c.engine.ShutdownCluster(t.Context(), c.operator); !errors.Is(err, fault.Conflict) {
		t.Errorf("with a node of a previous version: %v", err)
	}
	if stopped != nil {
		t.Fatalf("a rejected shutdown stopped %v", stopped)
	}

	c.fleet.nodes[1].Reachable = false
	nodes, err := c.engine.ShutdownCluster(t.Context(), c.operator)
	if err != nil || !slices.Equal(stopped, []string{"node_1", "node_2"}) ||
		nodes[0].Reason != "" || nodes[1].Reason == "" {
		t.Errorf("stopped %v, returned %+v, %v", stopped, nodes, err)
	}
}
