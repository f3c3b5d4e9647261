package membership_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// reconciledNodes simulates a leader whose Raft configuration follows the member records immediately.
type reconciledNodes struct {
	testbed.FakeNodes
	view func() usecase.View
	// adapt, if set, changes the status of node_2.
	adapt func(*entity.NodeStatus)
}

func (r *reconciledNodes) Nodes(context.Context) (list []entity.NodeStatus) {
	for _, m := range r.view().Members() {
		n := testbed.HealthyNode(m.ID)
		n.Standby, n.Voter, n.Leader, n.LagKnown = m.Standby, !m.Standby, !m.Standby, true
		if m.ID == testbed.Member(2) && r.adapt != nil {
			r.adapt(&n)
		}
		list = append(list, n)
	}
	return list
}

func TestSwitchOver(t *testing.T) {
	t.Parallel()
	nodes := &reconciledNodes{}
	c := &testbed.ClusterFixture{Giver: &testbed.FakeKeyTransfer{}}
	c.Fixture = testbed.New(t, func(cfg *engine.Config) {
		cfg.Nodes.ID, cfg.Nodes.Raft, cfg.Nodes.Keys = "node_1", nodes, c.Giver
		// The fixture's only real node loses its lease when it is demoted. It then stands in for the new voter.
		cfg.Store = testbed.LeasedStore{Store: cfg.Store, Expiry: math.MaxInt64}
	})
	nodes.view, c.Operator = c.Store.View, c.UserNamed("operator", entity.Operator)
	for n := range 3 {
		c.AddMember(n + 1)
	}
	c.Propose(command.SetStandby{Members: []string{testbed.Member(2), testbed.Member(3)}, Standby: true})
	switchOver := func(ctx context.Context, to string, kind fault.Kind, voters ...string) {
		t.Helper()
		err := c.Engine.Membership.SwitchOver(ctx, c.Operator, []string{to}, false)
		var got []string
		for _, m := range c.Store.View().Members() {
			if m.Primary() {
				got = append(got, m.ID)
			}
		}
		if (err == nil) != (kind == fault.Unknown) || err != nil && !errors.Is(err, kind) || !slices.Equal(got, voters) {
			t.Fatalf("to %s: got %v and voters %v, want %v and %v", to, err, got, kind, voters)
		}
	}
	wantCheck := func(act, target, want string) {
		t.Helper()
		p, err := c.Engine.Confirmation.PlanAction(t.Context(), testbed.CallOf(c.Operator.Subject), act, target, nil)
		if err != nil || !strings.Contains(testbed.Effects(p), want) {
			t.Fatalf("%s %s: got %+v and %v, want %q", act, target, p, err, want)
		}
	}
	wantCheck("cluster.switchover", testbed.Member(2)+","+testbed.Member(3), "Check passed")
	wantCheck("node.restart", testbed.Member(1), "Check failed: no other node can take over")
	wantCheck("node.upgrade", testbed.Member(2), "Check passed")
	switchOver(t.Context(), "node_9", fault.NotFound, testbed.Member(1))
	for _, nodes.adapt = range []func(*entity.NodeStatus){
		func(n *entity.NodeStatus) { n.Reachable = false },
		func(n *entity.NodeStatus) { n.Healthy = false },
		func(n *entity.NodeStatus) { n.LagKnown = false },
		func(n *entity.NodeStatus) { n.LagMillis = 6000 },
	} {
		wantCheck("cluster.switchover", testbed.Member(2), "Check failed: cannot switch over")
		switchOver(t.Context(), testbed.Member(2), fault.Conflict, testbed.Member(1))
	}

	// If the standby never becomes a voter, the previous voter keeps its role.
	interrupted, cancel := context.WithCancel(t.Context())
	defer cancel()
	nodes.adapt = func(n *entity.NodeStatus) {
		if n.Voter = false; !n.Standby {
			cancel()
		}
	}
	switchOver(interrupted, testbed.Member(2), fault.Unavailable, testbed.Member(1), testbed.Member(2))
	nodes.adapt = nil
	for range 2 {
		switchOver(t.Context(), testbed.Member(2), fault.Unknown, testbed.Member(2))
	}
	switchOver(t.Context(), testbed.Member(1), fault.Unknown, testbed.Member(1))

	check := entity.KeyCheckValues{
		Master: []byte("master.."), WrapPrivate: []byte("private."), WrapSecret: []byte("secret.."),
	}
	c.Propose(command.BeginMasterKey{Generation: 2, Maker: testbed.Member(1), At: 1, Tenant: c.Tenant})
	c.Propose(command.HoldMasterKey{Generation: 2, Node: testbed.Member(1), Check: check, At: 2})
	c.Propose(command.ActivateMasterKey{Generation: 2, At: 3})
	switchOver(t.Context(), testbed.Member(2), fault.Conflict, testbed.Member(1))
}

func TestSwitchOverTestsResidentKeys(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	key, err := c.Create("lost")
	c.Check(err)
	both := []string{testbed.Member(1), testbed.Member(2)}
	c.Check(c.Engine.Membership.SwitchOver(t.Context(), c.Owner(), both, false))
	c.Check(c.HSM.DropKey(t.Context(), keys.ResidentLabel(key.Versions[0].Wrapped)))
	c.Require(c.Engine.Membership.SwitchOver(t.Context(), c.Owner(), both[1:], false), fault.Conflict, 0)
}

func TestSwitchOverComparesSettings(t *testing.T) {
	t.Parallel()
	report := func(revision uint64, vault string, rejected ...string) *clustersettings.Report {
		return &clustersettings.Report{Revision: revision, Visible: map[string]string{"vault.enabled": vault}, Rejected: rejected}
	}
	var standby *clustersettings.Report
	members := &reconciledNodes{}
	c := &testbed.ClusterFixture{Giver: &testbed.FakeKeyTransfer{}}
	c.Fixture = testbed.New(t, func(cfg *engine.Config) {
		cfg.Nodes.ID, cfg.Nodes.Raft, cfg.Nodes.Keys = "node_1", members, c.Giver
		cfg.Store = testbed.LeasedStore{Store: cfg.Store, Expiry: math.MaxInt64}
		cfg.Nodes.Info = func(context.Context) []nodes.NodeInfo {
			return []nodes.NodeInfo{
				{ID: testbed.Member(1), Settings: report(1, "true")}, {ID: testbed.Member(2), Settings: standby},
				{ID: testbed.Member(3), Settings: report(0, "false")}, // stays a standby, so it does not matter
			}
		}
	})
	members.view, c.Operator = c.Store.View, c.UserNamed("operator", entity.Operator)
	for n := range 3 {
		c.AddMember(n + 1)
	}
	c.Propose(command.SetStandby{Members: []string{testbed.Member(2), testbed.Member(3)}, Standby: true})
	c.Propose(statetest.NewClusterSettings(1, ""))
	switchOver := func(to int, ignore bool) error {
		return c.Engine.Membership.SwitchOver(t.Context(), c.Operator, []string{testbed.Member(to)}, ignore)
	}
	for want, r := range map[string]*clustersettings.Report{
		"differ in vault.enabled":       report(1, "false"),
		"has not applied revision 1":    report(0, "true"),
		"cannot use kmip.listen: taken": report(1, "true", "kmip.listen: taken"),
	} {
		standby = r
		testbed.WantError(t, switchOver(2, false), fault.Conflict, want)
	}
	if err := switchOver(2, true); err != nil {
		t.Fatal(err)
	}
	standby = report(1, "true")
	if err := switchOver(1, false); err != nil {
		t.Fatal(err)
	}
}
