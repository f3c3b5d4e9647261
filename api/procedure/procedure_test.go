package procedure_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/procedure"
	"cryptoserve/api/wire"
)

const leader, follower, standby = 0, 1, 2

func cluster() *wire.Cluster {
	c := &wire.Cluster{Leader: "a"}
	for i, id := range []string{"a", "b", "c"} {
		c.Members = append(c.Members, wire.ClusterMember{
			ID: id, Standby: i == standby, Program: "1", Installed: "2", Token: &wire.MemberToken{},
			JoinedAt: "2026-01-01T00:00:00Z", Process: &wire.NodeProcess{ID: "old", Ready: i != standby},
			Now: &wire.MemberState{Reachable: true, Healthy: true, Voter: i != standby, LeaseMS: 1},
		})
	}
	return c
}

func wantStates(t *testing.T, name, want string, steps ...procedure.Step) {
	t.Helper()
	var got []string
	for _, s := range steps {
		got = append(got, string(s.State))
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("%s: got %+v, want %s", name, steps, want)
	}
}

type members = []wire.ClusterMember

func TestRestart(t *testing.T) {
	for name, tt := range map[string]struct {
		change        func(members)
		current, want string
	}{
		"start":        {func(members) {}, "", "to do, to do, next"},
		"acknowledged": {func(members) {}, "c", "to do, to do, waiting"},
		"down":         {func(m members) { m[standby].Process = nil }, "", "to do, to do, waiting"},
		"leader last":  {func(m members) { m[standby].Process.ID = "new" }, "c", "to do, next, done"},
		"unhealthy first": {
			func(m members) { m[standby].Process.ID, m[leader].Now.Healthy = "new", false }, "", "next, to do, done",
		},
		"not serving": {func(m members) { m[follower].Process = &wire.NodeProcess{ID: "new"} }, "", "to do, waiting, to do"},
	} {
		c := cluster()
		r, blocker, err := procedure.SelectRestart(c, nil)
		if blocker != "" || err != nil {
			t.Fatal(blocker, err)
		}
		tt.change(c.Members)
		r.Current = tt.current
		wantStates(t, name, tt.want, r.Progress(c).Steps...)
	}
}

func TestOnlyASealedNodeNeedsUnsealing(t *testing.T) {
	for state, want := range map[string]bool{wire.HealthUnknown: false, wire.StateSealed: true} {
		c := cluster()
		c.Members[follower].Now.Reachable = false
		c.Health = &wire.HealthReport{Nodes: []wire.NodeHealth{{ID: "b", State: state}}}

		restart := procedure.Restart{Targets: []procedure.Target{{ID: "b"}}}
		for _, got := range []string{restart.Progress(c).Blocker, procedure.Upgrade{}.Progress(c).Blocker} {
			if got == "" || strings.Contains(got, "unseal") != want {
				t.Errorf("state %s: got the blocker %q", state, got)
			}
		}
	}
}

func TestSelectRestart(t *testing.T) {
	c := cluster()
	c.Members[standby].Process = nil
	if r, _, _ := procedure.SelectRestart(c, nil); len(r.Targets) != 2 || !slices.Equal(r.Skipped, []string{"c"}) {
		t.Errorf("got %+v, want the unreachable standby skipped", r)
	}
	if _, blocker, _ := procedure.SelectRestart(c, []string{"c"}); blocker == "" {
		t.Error("a named node need not be reachable")
	}
	if _, _, err := procedure.SelectRestart(c, []string{"x"}); !errors.Is(err, procedure.ErrNotActive) {
		t.Errorf("got %v, want %v", err, procedure.ErrNotActive)
	}
}

func TestLatestRestarts(t *testing.T) {
	for log, want := range map[string]string{
		"":                                "",
		"b@12:01 b@12:01 c@12:00 c@12:00": "bc",
		"b@12:00 a@09:00":                 "b",
		"b@12:03 c@12:02 b@12:01 a@12:00": "bc",
	} {
		var records []wire.AuditRecord
		for entry := range strings.FieldsSeq(log) {
			records = append(records, wire.AuditRecord{Resource: entry[:1], Time: "2026-01-01T" + entry[2:] + ":00Z"})
		}
		if got := strings.Join(slices.Sorted(maps.Keys(procedure.LatestRestarts(records))), ""); got != want {
			t.Errorf("%s: got %q, want %q", log, got, want)
		}
	}
}

func TestUpgrade(t *testing.T) {
	for name, tt := range map[string]struct {
		change          func(members)
		restarted, want string
	}{
		"start": {func(members) {}, "", "to do, next, to do"},
		"no lease": {
			func(m members) { m[follower].Program, m[follower].Now.LeaseMS = "2", 0 }, "b", "to do, done, to do",
		},
		"same version": {func(members) {}, "b", "to do, failed, to do"},
		"standby stopping": {
			func(m members) { m[follower].Program, m[standby].Now.Healthy = "2", false }, "c", "to do, done, waiting",
		},
		"standby down": {
			func(m members) { m[follower].Program, m[standby].Installed = "2", "" }, "", "next, done, waiting",
		},
	} {
		c := cluster()
		tt.change(c.Members)
		wantStates(t, name, tt.want, procedure.Upgrade{Restarted: strings.Fields(tt.restarted)}.Progress(c).Steps...)
	}
}

func TestReplace(t *testing.T) {
	const earlier, later = "2026-01-02T00:00:00Z", "2026-01-04T00:00:00Z"
	c := cluster()
	old := &c.Members[follower]
	invitations := []wire.JoinInvitation{{CreatedAt: earlier}}
	joins := []wire.Join{{ID: "j1", State: "done", CreatedAt: earlier}}
	for _, tt := range []struct {
		change func()
		want   string
	}{
		{func() {}, "next, to do, to do, to do, to do"},
		{func() { old.Now, old.RemovedAt = nil, "2026-01-03T00:00:00Z" }, "done, next, to do, to do, to do"},
		{func() { invitations[0].CreatedAt = later }, "done, done, waiting, to do, to do"},
		{func() { joins[0] = wire.Join{ID: "j2", State: "waiting", CreatedAt: later} }, "done, done, done, next, to do"},
		{func() { invitations, joins[0].State = nil, "denied" }, "done, next, to do, to do, to do"},
		{func() { joins[0].State = "approved" }, "done, done, done, done, waiting"},
		{func() { joins, c.Members[leader].JoinedAt = nil, later }, "done, done, done, done, done"},
	} {
		tt.change()
		r := procedure.Replace(c, old, invitations, joins)
		wantStates(t, "replace", tt.want, r.Remove, r.Invite, r.Join, r.Approve, r.Serve)
	}
}

func TestANodeReplacesOneRemovedNodeOfItsKind(t *testing.T) {
	const later = "2026-01-04T00:00:00Z"
	c := cluster()
	c.Members[leader].Now, c.Members[leader].RemovedAt = nil, "2026-01-03T00:00:00Z"
	c.Members[follower].Now, c.Members[follower].RemovedAt = nil, "2026-01-02T00:00:00Z"
	c.Members[standby].JoinedAt = later
	joins := []wire.Join{{ID: "j1", Node: "c", State: "done", CreatedAt: later, Standby: true}}
	check := func(name, want string) {
		t.Helper()
		first := procedure.Replace(c, &c.Members[leader], nil, joins) // the latest removal
		second := procedure.Replace(c, &c.Members[follower], nil, joins)
		wantStates(t, name, want, first.Approve, first.Serve, second.Approve, second.Serve)
	}
	check("a standby", "to do, to do, to do, to do")
	c.Members[standby].Standby, c.Members[standby].Now.Voter, joins[0].Standby = false, true, false
	check("one voter", "done, done, to do, to do")
	joins = append(joins, wire.Join{ID: "j2", Node: "d", State: "waiting", CreatedAt: later})
	check("a second request", "done, done, next, to do")
}

func TestSwitchover(t *testing.T) {
	c := cluster()
	wantStates(t, "start", "to do, to do, to do", procedure.Switchover(c, []string{"c"})...)
	c.Members[standby].Standby, c.Members[standby].Now.Voter = false, true
	wantStates(t, "interrupted", "done, to do, to do", procedure.Switchover(c, []string{"c"})...)
}

func TestRecover(t *testing.T) {
	requests := []wire.ClusterRequest{{Kind: "restore", Resource: "requested"}}
	for want, b := range map[string]wire.Backup{
		"next, to do":   {Held: true},
		"failed, to do": {Held: true, Problem: "damaged"},
		"done, next":    {Held: true, RehearsedAt: "x"},
		"done, waiting": {Held: true, RehearsedAt: "x", ID: "requested"},
		"done, done":    {},
	} {
		r := procedure.Recover(&b, requests)
		wantStates(t, "recover", want, r.Rehearse, r.Decide)
	}
}
