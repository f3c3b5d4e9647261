package membership_test

import (
	"context"
	"slices"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
)

// A node that announces a restart can proceed if the other nodes keep quorum without it.
func TestMayRestart(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	c.AddMember(2)
	c.AddMember(3)
	for name, test := range map[string]struct {
		nodes []string
		kind  fault.Kind
		says  string
	}{
		"of three":                {[]string{"!node_1", "node_2", "node_3"}, 0, ""},
		"of five, one is away":    {[]string{"!node_1", "node_2", "-node_3", "node_4", "node_5"}, 0, ""},
		"without a vote":          {[]string{"node_2", "+node_1", "node_3"}, 0, ""},
		"of three, one is away":   {[]string{"!node_1", "node_2", "-node_3"}, fault.Unavailable, "quorum loss: host-3 is unreachable"},
		"of three, one does too":  {[]string{"!node_1", "!node_2", "node_3"}, fault.Unavailable, "quorum loss: host-2 is unhealthy: its disk is full"},
		"of three, both are away": {[]string{"!node_1", "-node_2", "-node_3"}, fault.Unavailable, "host-2 is unreachable, and host-3"},
		"of two":                  {[]string{"!node_1", "node_2"}, fault.Conflict, "--interrupt"},
		"the only one":            {[]string{"!node_1"}, fault.Conflict, "--interrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			c.Raft.Set(test.nodes...)
			err := c.Engine.Membership.MayRestart(t.Context())
			if test.kind != 0 {
				testbed.WantError(t, err, test.kind, test.says)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}

func TestMayRestartUnfit(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	c.AddMember(2)
	c.AddMember(3)
	for others, allowed := range map[[2]string]bool{{"node_2", "-node_3"}: false, {"node_2", "!node_3"}: true, {"!node_2", "-node_3"}: true} {
		c.Raft.Set("!node_1", others[0], others[1])
		if err := c.Engine.Membership.MayRestartUnfit(t.Context()); (err == nil) != allowed {
			t.Errorf("with %v: got %v, want allowed=%t", others, err, allowed)
		}
	}
}

// An operator can upgrade a named member or, by default, the node that serves the request.
func TestUpgradeNode(t *testing.T) {
	t.Parallel()
	var asked []string
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Membership.Upgrade = func(_ context.Context, id, by string, interrupt bool) (string, string, error) {
			if interrupt {
				return "", "", fault.New(fault.Unavailable, "test", "not now")
			}
			asked = append(asked, id, by)
			return "1.0", "1.1", nil
		}
	})
	c.AddMember(2)
	for _, id := range []string{"", "node_2"} {
		done, err := c.Engine.Membership.UpgradeNode(t.Context(), c.Operator, id, false)
		if err != nil || done.From != "1.0" || done.To != "1.1" {
			t.Errorf("%q: got %+v, %v, want an upgrade from 1.0 to 1.1", id, done, err)
		}
	}
	if by := c.Operator.Subject.ID; !slices.Equal(asked, []string{"node_1", by, "node_2", by}) {
		t.Errorf("asked %v", asked)
	}
	_, err := c.Engine.Membership.UpgradeNode(t.Context(), c.Operator, "node_9", false)
	testbed.WantError(t, err, fault.NotFound, "node not found")
	_, err = c.Engine.Membership.UpgradeNode(t.Context(), c.Operator, "node_2", true)
	testbed.WantError(t, err, fault.Unavailable, "not now")
}

// A restart that has happened is reported even if the lease expires meanwhile, because the client would repeat it.
func TestRestartOutlastsTheLease(t *testing.T) {
	t.Parallel()
	l := &testbed.FencedStore{Cut: testbed.Never, CaughtUp: testbed.Never}
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		l.Store, cfg.Store = cfg.Store, l
		cfg.Membership.Restart = func(context.Context, string, string, bool) error {
			l.Mu.Lock()
			defer l.Mu.Unlock()
			l.Down = true
			return nil
		}
	})
	if _, err := c.Engine.Membership.RestartNode(t.Context(), c.Operator, "", false); err != nil {
		t.Error(err)
	}
}
