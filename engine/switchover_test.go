package engine_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// reconciledNodes simulates a leader whose Raft configuration follows the member records immediately.
type reconciledNodes struct {
	fakeNodes
	view func() usecase.View
	// adapt, if set, changes the status of node_2.
	adapt func(*entity.NodeStatus)
}

func (r *reconciledNodes) Nodes(context.Context) (list []entity.NodeStatus) {
	for _, m := range r.view().Members() {
		n := healthyNode(m.ID)
		n.Standby, n.Voter, n.Leader, n.LagKnown = m.Standby, !m.Standby, !m.Standby, true
		if m.ID == member(2) && r.adapt != nil {
			r.adapt(&n)
		}
		list = append(list, n)
	}
	return list
}

func TestSwitchOver(t *testing.T) {
	t.Parallel()
	nodes := &reconciledNodes{}
	c := &clusterFixture{giver: &fakeKeyTransfer{}}
	c.fixture = newFixture(t, func(cfg *engine.Config) {
		cfg.NodeID, cfg.Nodes, cfg.Keys = "node_1", nodes, c.giver
		// The fixture's only real node loses its lease when it is demoted. It then stands in for the new voter.
		cfg.Store = leasedStore{Store: cfg.Store, lease: math.MaxInt64}
	})
	nodes.view, c.operator = c.store.View, c.userNamed("operator", entity.Operator)
	for n := range 3 {
		c.addMember(n + 1)
	}
	c.propose(command.SetStandby{Members: []string{member(2), member(3)}, Standby: true})
	switchOver := func(ctx context.Context, to string, kind fault.Kind, voters ...string) {
		t.Helper()
		err := c.engine.SwitchOver(ctx, c.operator, []string{to}, false)
		var got []string
		for _, m := range c.store.View().Members() {
			if m.Primary() {
				got = append(got, m.ID)
			}
		}
		if (err == nil) != (kind == fault.Unknown) || err != nil && !errors.Is(err, kind) || !slices.Equal(got, voters) {
			t.Fatalf("to %s: got %v and voters %v, want %v and %v", to, err, got, kind, voters)
		}
	}
	switchOver(t.Context(), "node_9", fault.NotFound, member(1))
	for _, nodes.adapt = range []func(*entity.NodeStatus){
		func(n *entity.NodeStatus) { n.Reachable = false },
		func(n *entity.NodeStatus) { n.Healthy = false },
		func(n *entity.NodeStatus) { n.LagKnown = false },
		func(n *entity.NodeStatus) { n.LagMillis = 6000 },
	} {
		switchOver(t.Context(), member(2), fault.Conflict, member(1))
	}

	// If the standby never becomes a voter, the previous voter keeps its role.
	interrupted, cancel := context.WithCancel(t.Context())
	defer cancel()
	nodes.adapt = func(n *entity.NodeStatus) {
		if n.Voter = false; !n.Standby {
			cancel()
		}
	}
	switchOver(interrupted, member(2), fault.Unavailable, member(1), member(2))
	nodes.adapt = nil
	for range 2 {
		switchOver(t.Context(), member(2), fault.Unknown, member(2))
	}
	switchOver(t.Context(), member(1), fault.Unknown, member(1))

	check := entity.KeyCheckValues{
		Master: []byte("master.."), WrapPrivate: []byte("private."), WrapSecret: []byte("secret.."),
	}
	c.propose(command.BeginMasterKey{Generation: 2, Maker: member(1), At: 1, Tenant: c.tenant})
	c.propose(command.HoldMasterKey{Generation: 2, Node: member(1), Check: check, At: 2})
	c.propose(command.ActivateMasterKey{Generation: 2, At: 3})
	switchOver(t.Context(), member(2), fault.Conflict, member(1))
}

func TestSwitchOverTestsResidentKeys(t *testing.T) {
	c := newResidentCluster(t)
	key, err := c.create("lost")
	c.Check(err)
	both := []string{member(1), member(2)}
	c.Check(c.Engine.SwitchOver(t.Context(), c.owner(), both, false))
	c.Check(c.hsm.DropKey(t.Context(), keys.ResidentLabel(key.Versions[0].Wrapped)))
	c.require(c.Engine.SwitchOver(t.Context(), c.owner(), both[1:], false), fault.Conflict, 0)
}

func TestSwitchOverComparesSettings(t *testing.T) {
	t.Parallel()
	report := func(revision uint64, vault string, rejected ...string) *clustersettings.Report {
		return &clustersettings.Report{Revision: revision, Visible: map[string]string{"vault.enabled": vault}, Rejected: rejected}
	}
	var standby *clustersettings.Report
	nodes := &reconciledNodes{}
	c := &clusterFixture{giver: &fakeKeyTransfer{}}
	c.fixture = newFixture(t, func(cfg *engine.Config) {
		cfg.NodeID, cfg.Nodes, cfg.Keys = "node_1", nodes, c.giver
		cfg.Store = leasedStore{Store: cfg.Store, lease: math.MaxInt64}
		cfg.Facts = func(context.Context) []fleet.NodeInfo {
			return []fleet.NodeInfo{
				{ID: member(1), Settings: report(1, "true")}, {ID: member(2), Settings: standby},
				{ID: member(3), Settings: report(0, "false")}, // stays a standby, so it does not matter
			}
		}
	})
	nodes.view, c.operator = c.store.View, c.userNamed("operator", entity.Operator)
	for n := range 3 {
		c.addMember(n + 1)
	}
	c.propose(command.SetStandby{Members: []string{member(2), member(3)}, Standby: true})
	c.propose(statetest.NewClusterSettings(1, ""))
	switchOver := func(to int, ignore bool) error {
		return c.engine.SwitchOver(t.Context(), c.operator, []string{member(to)}, ignore)
	}
	for want, r := range map[string]*clustersettings.Report{
		"differ in vault.enabled":       report(1, "false"),
		"has not applied revision 1":    report(0, "true"),
		"cannot use kmip.listen: taken": report(1, "true", "kmip.listen: taken"),
	} {
		standby = r
		wantError(t, switchOver(2, false), fault.Conflict, want)
	}
	if err := switchOver(2, true); err != nil {
		t.Fatal(err)
	}
	standby = report(1, "true")
	if err := switchOver(1, false); err != nil {
		t.Fatal(err)
	}
}
