package membership_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/usecase"
)

// The status describes fault tolerance accurately and recommends an action.
func TestFaultToleranceInWords(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	c.AddMember(2)
	c.AddMember(3)
	for name, test := range map[string]struct {
		nodes         []string
		leader        string
		voters, spare int
		says          string
	}{
		"one":             {[]string{"node_1"}, "node_1", 1, 0, "no fault tolerance: this is a single-node cluster; add two nodes"},
		"two":             {[]string{"node_1", "node_2"}, "node_1", 2, 0, "no fault tolerance: one node failure stops all requests, including encryption; add a node"},
		"three":           {[]string{"node_2", "node_1", "node_3"}, "node_2", 3, 1, "1 of 3 nodes can fail"},
		"four":            {[]string{"node_1", "node_2", "node_3", "node_4"}, "node_1", 4, 1, "1 of 4 nodes can fail"},
		"five":            {[]string{"node_1", "node_2", "node_3", "node_4", "node_5"}, "node_1", 5, 2, "2 of 5 nodes can fail"},
		"one of five":     {[]string{"node_1", "node_2", "-node_3", "node_4", "node_5"}, "node_1", 5, 1, "4 of 5 nodes are healthy: the cluster tolerates the failure of 1 more; start, repair or replace host-3"},
		"one of three":    {[]string{"node_1", "node_2", "-node_3"}, "node_1", 3, 0, "2 of 3 nodes are healthy: one more failure stops all requests, including encryption; start, repair or replace host-3"},
		"not healthy":     {[]string{"node_1", "node_2", "!node_3"}, "node_1", 3, 0, "2 of 3 nodes are healthy: one more failure stops all requests, including encryption; fix the problem that"},
		"two of three":    {[]string{"!node_1", "-node_2", "node_3"}, "node_1", 3, -1, "1 of 3 nodes are healthy, although a majority is running; fix"},
		"survivor":        {[]string{"!node_1", "-node_2", "-node_3"}, "node_1", 3, -2, "0 of 3 nodes are healthy, which is below quorum: all requests may fail, including encryption; start or repair host-2, host-3, and"},
		"catching up":     {[]string{"node_1", "+node_2"}, "node_1", 1, 0, "no fault tolerance: this is a single-node cluster; add two nodes; non-voters still catching up: host-2"},
		"nobody is known": {nil, "", 0, -1, "cluster membership is unknown"},
	} {
		c.Raft.Set(test.nodes...)
		s, err := c.Engine.Membership.ClusterStatus(t.Context(), c.Operator)
		if err != nil {
			t.Fatal(err)
		}
		if s.Leader != test.leader || s.Quorum.Voters != test.voters || s.Quorum.Spare() != test.spare || !strings.HasPrefix(s.FaultTolerance, test.says) {
			t.Errorf("%s: leader %q, %+v: %s", name, s.Leader, s.Quorum, s.FaultTolerance)
		}
	}

	c.Raft.Set("!node_1", "!node_2", "!node_3")
	c.Raft.Statuses[1].LogWrite = 5_000_000
	tolerance := c.Engine.Membership.LocalClusterStatus(t.Context()).FaultTolerance
	if !strings.HasPrefix(tolerance, "the data disk is slow or stalled on host-2") || strings.Contains(tolerance, "force-new") {
		t.Errorf("got %q, want the cause first and no advice to force a new cluster", tolerance)
	}

	// If two nodes claim leadership, the later term wins. A node that is not known yet is listed as a non-voter.
	c.Raft.Set("node_1", "node_2")
	c.Raft.Statuses[1].Leader, c.Raft.Statuses[1].Term = true, 2
	s, err := c.Engine.Membership.ClusterStatus(t.Context(), c.Operator)
	if err != nil || s.Leader != "node_2" || s.Node != "node_1" || len(s.Members) != 3 || s.Members[0].Status.Lease != 1500 ||
		s.Members[2].Status.Reachable || s.Members[2].Status.Voter || s.Members[2].Status.Reason == "" {
		t.Fatalf("got %+v, %v, want node_1's view: leader node_2, 3 members, lease 1500, an unreachable non-voter",
			s, err)
	}
}

// A node without a cluster port reports that it cannot be joined.
func TestClusterWithoutAPort(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	operator := w.UserNamed("operator", entity.Operator)
	_, err := w.Engine.Membership.ClusterStatus(t.Context(), operator)
	testbed.WantError(t, err, fault.Unavailable, "cluster operations are unavailable")
	_, _, err = w.Engine.Membership.InviteMember(t.Context(), operator, 0)
	testbed.WantError(t, err, fault.Conflict, "cluster.listen")
	_, _, err = w.Engine.Membership.Digests(t.Context(), operator)
	testbed.WantError(t, err, fault.Unavailable, "cluster operations are unavailable")
}

func TestInviteMember(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	for n := 2; n <= 4; n++ {
		c.AddMember(n)
	}
	i, code, err := c.Engine.Membership.InviteMember(t.Context(), c.Operator, 0)
	if err != nil {
		t.Fatal(err)
	}
	if i.ExpiresAt-i.CreatedAt != time.Hour.Milliseconds() || i.Hash != code.Secret.Hash() || i.CreatedBy != c.Operator.Subject.ID ||
		code.ClusterID != "cluster_1" || code.Secret == (joincode.Secret{}) ||
		!slices.Equal(code.Addresses, []string{"192.0.2.1:8444", "192.0.2.2:8444", "192.0.2.3:8444"}) {
		t.Fatalf("got %+v for %s at %v, want the operator's one-hour invitation and a matching code for 3 nodes",
			i, code.ClusterID, code.Addresses)
	}
	_, other, err := c.Engine.Membership.InviteMember(t.Context(), c.Operator, 24*time.Hour)
	if err != nil || other.Secret == code.Secret {
		t.Fatal("two codes are the same", err)
	}
	for _, lifetime := range []time.Duration{-1, time.Second, 24*time.Hour + 1} {
		_, _, err := c.Engine.Membership.InviteMember(t.Context(), c.Operator, lifetime)
		if f, ok := errors.AsType[*fault.Error](err); !ok || f.Kind != fault.Malformed || len(f.Fields) != 1 ||
			f.Fields[0].Name != "expires_minutes" {
			t.Errorf("got %v, want Malformed for field expires_minutes", err)
		}
	}
	list, err := testbed.ListAll(c.Engine.Membership.JoinInvitations)(t.Context(), c.Operator)
	if err != nil || len(list) != 2 {
		t.Fatalf("got %d invitations, %v, want 2", len(list), err)
	}
	c.Clock.Add(int64(time.Hour))
	if list, err = testbed.ListAll(c.Engine.Membership.JoinInvitations)(t.Context(), c.Operator); err != nil || len(list) != 1 || list[0].Hash != other.Secret.Hash() {
		t.Fatalf("got %d invitations, %v, want only the unexpired one", len(list), err)
	}
	if err := c.Engine.Membership.DropJoinInvitation(t.Context(), c.Operator, list[0].ID); err != nil {
		t.Fatal(err)
	}
	testbed.WantError(t, c.Engine.Membership.DropJoinInvitation(t.Context(), c.Operator, list[0].ID), fault.NotFound, "invitation not found")
	// A join code entered in place of an ID must not reach the audit log.
	text, err := code.Encode()
	if err != nil {
		t.Fatal(err)
	}
	testbed.WantError(t, c.Engine.Membership.DropJoinInvitation(t.Context(), c.Operator, text), fault.NotFound, "invitation not found")
	if r := c.Audit.Last.Load(); !strings.HasPrefix(r.Resource, "[invitation code withheld: ") {
		t.Errorf("the record names %q", r.Resource)
	}
}

func TestRemoveOnlyVoterAdvisesSwitchover(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	c.AddMember(2)
	c.Propose(command.SetStandby{Members: []string{testbed.Member(2)}, Standby: true})
	c.Raft.Set("node_1", "+node_2")
	want := func(advice string) {
		t.Helper()
		for _, force := range []bool{false, true} {
			_, err := c.Engine.Membership.RemoveMember(t.Context(), c.Operator, testbed.Member(1), membership.RemovalSpec{Force: force})
			testbed.WantError(t, err, fault.Conflict, advice)
		}
	}
	want("(host-2) with 'cryptoserve cluster switchover")
	c.Propose(command.RemoveMember{ID: testbed.Member(2), At: 1})
	want("decommission")
}

// Removing a member must preserve quorum unless forced, and the last member cannot be removed.
func TestRemoveMember(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	remove := func(id string, force bool) error {
		_, err := c.Engine.Membership.RemoveMember(t.Context(), c.Operator, id, membership.RemovalSpec{Force: force, Reason: "because"})
		return err
	}
	for _, force := range []bool{false, true} {
		testbed.WantError(t, remove("node_1", force), fault.Conflict, "last node")
	}
	c.AddMember(2)
	c.AddMember(3)
	stop := errors.New("enough")
	var proposed []command.Command
	c.Store.OnPropose = func(cmd command.Command) error {
		g, ok := cmd.(command.Guarded)
		if !ok {
			t.Fatalf("%T does not look at the user again", cmd)
		}
		inside, err := g.Inner()
		if err != nil {
			t.Fatal(err)
		}
		proposed = append(proposed, inside)
		return stop
	}
	for name, test := range map[string]struct {
		nodes []string
		id    string
		force bool
		says  string // empty if the removal succeeds
	}{
		"all well":               {[]string{"node_1", "node_2", "node_3"}, "node_3", false, ""},
		"the leader":             {[]string{"node_1", "node_2", "node_3"}, "node_1", false, ""},
		"the dead one":           {[]string{"node_1", "node_2", "-node_3"}, "node_3", false, ""},
		"the sick one":           {[]string{"node_1", "node_2", "!node_3"}, "node_3", false, ""},
		"another than the dead":  {[]string{"node_1", "node_2", "-node_3"}, "node_2", false, "1 of the 2 remaining nodes are healthy, and a quorum requires 2"},
		"another than the sick":  {[]string{"node_1", "node_2", "!node_3"}, "node_2", false, "1 of the 2 remaining nodes are healthy, and a quorum requires 2"},
		"so by force":            {[]string{"node_1", "node_2", "-node_3"}, "node_2", true, ""},
		"one that has no vote":   {[]string{"node_1", "-node_2", "+node_3"}, "node_3", false, ""},
		"one that nobody knows":  {[]string{"node_1", "node_2"}, "node_3", false, ""},
		"unknown":                {[]string{"node_1", "node_2", "node_3"}, "node_9", false, "node not found"},
		"unknown, by force":      {[]string{"node_1", "node_2", "node_3"}, "node_9", true, "node not found"},
		"the last one by health": {[]string{"node_1", "-node_2", "-node_3"}, "node_1", false, "0 of the 2 remaining"},
	} {
		proposed = nil
		c.Raft.Set(test.nodes...)
		err := remove(test.id, test.force)
		r := c.Audit.Last.Load()
		switch {
		case test.says == "" && (!errors.Is(err, stop) || len(proposed) != 1 || proposed[0].(command.RemoveMember).ID != test.id):
			t.Errorf("%s: %v, proposed %+v", name, err, proposed)
		case test.says != "" && (err == nil || !strings.Contains(err.Error(), test.says) || proposed != nil):
			t.Errorf("%s: got %v, want an error with %q and no proposal", name, err, test.says)
		case r.Action != "cluster.remove" || r.Resource != test.id || test.force && test.says == "" && r.Cause != "forced":
			t.Errorf("%s: recorded %+v", name, r)
		}
	}
	_, err := c.Engine.Membership.RemoveMember(t.Context(), c.Operator, "node_3", membership.RemovalSpec{Reason: strings.Repeat("r", entity.ReasonMax+1)})
	testbed.WantError(t, err, fault.Malformed, "must be at most")
}

func TestTransferLeadership(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	transfer := func(to string) error { return c.Engine.Membership.TransferLeadership(t.Context(), c.Operator, to) }
	testbed.WantError(t, transfer(""), fault.Conflict, "no other voter")
	c.AddMember(2)
	c.AddMember(3)
	c.Raft.Set("node_1", "node_2", "-node_3")
	testbed.WantError(t, transfer("node_1"), fault.Conflict, "already the leader")
	testbed.WantError(t, transfer("node_3"), fault.Conflict, "unreachable")
	testbed.WantError(t, transfer("node_9"), fault.NotFound, "node not found")
	c.Raft.Set("node_1", "node_2", "+node_3")
	testbed.WantError(t, transfer("node_3"), fault.Conflict, "catching up")
	if len(c.Raft.Led) != 0 {
		t.Fatalf("got %v, want no leadership transfers", c.Raft.Led)
	}
	for _, to := range []string{"", "node_2"} {
		if err := transfer(to); err != nil {
			t.Fatal(err)
		}
	}
	c.Raft.Err = fault.New(fault.LedgerUnavailable, "test", "it did not take over in time")
	testbed.WantError(t, transfer("node_2"), fault.LedgerUnavailable, "in time")
	if !slices.Equal(c.Raft.Led, []string{"", "node_2", "node_2"}) || c.Audit.Last.Load().Code != fault.LedgerUnavailable.Code() {
		t.Fatalf("got %v, %+v, want one untargeted transfer, two to node_2, and ledger-unavailable audited",
			c.Raft.Led, c.Audit.Last.Load())
	}
}

// A diverging state digest is reported no matter how many others match.
func TestDigests(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	at := func(id string, index uint64, digest byte) entity.NodeDigest {
		return entity.NodeDigest{ID: id, Applied: index, Digest: [32]byte{digest}}
	}
	silent := entity.NodeDigest{ID: "node_3", Reason: "it did not answer"}
	for name, test := range map[string]struct {
		list []entity.NodeDigest
		want membership.Agreement
	}{
		"all equal":          {[]entity.NodeDigest{at("1", 5, 1), at("2", 5, 1), at("3", 5, 1)}, membership.Agree},
		"one":                {[]entity.NodeDigest{at("1", 5, 1)}, membership.Agree},
		"one differs":        {[]entity.NodeDigest{at("1", 5, 1), at("2", 5, 2), at("3", 5, 1)}, membership.Differ},
		"at other places":    {[]entity.NodeDigest{at("1", 5, 1), at("2", 6, 2)}, membership.Unknown},
		"one is silent":      {[]entity.NodeDigest{at("1", 5, 1), at("2", 5, 1), silent}, membership.Unknown},
		"silent and differs": {[]entity.NodeDigest{silent, at("1", 5, 1), at("2", 5, 2)}, membership.Differ},
		"one has stopped":    {[]entity.NodeDigest{at("1", 5, 1), {ID: "2", Applied: 3, Reason: "diverged"}}, membership.Differ},
		"none":               {nil, membership.Unknown},
	} {
		c.Raft.StateDigests = test.list
		list, got, err := c.Engine.Membership.Digests(t.Context(), c.Operator)
		if err != nil || got != test.want || !slices.Equal(list, test.list) {
			t.Errorf("%s: got %s, %v, %v, want %s, %v, nil", name, got, list, err, test.want, test.list)
		}
	}
}

func TestFinalizeVersion(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	c.AddMember(2)
	finalise := func(version uint32) error {
		_, err := c.Engine.Membership.FinalizeVersion(t.Context(), c.Operator, version)
		return err
	}
	newest := command.LatestVersion()
	already := fmt.Sprintf("already uses protocol version %d", newest)
	testbed.WantError(t, finalise(0), fault.Conflict, already)
	testbed.WantError(t, finalise(newest), fault.Conflict, already)
	testbed.WantError(t, finalise(newest+1), fault.Conflict,
		fmt.Sprintf("host-1 supports up to protocol version %d, host-2 supports up to protocol version %d", newest, newest))
}

// Operators can manage the cluster, auditors can view it, and other roles are denied.
func TestClusterPermissions(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	ctx := t.Context()
	reads := map[string]func(*usecase.Call) error{
		"status": func(call *usecase.Call) error { _, err := c.Engine.Membership.ClusterStatus(ctx, call); return err },
		"invitations": func(call *usecase.Call) error {
			_, err := testbed.ListAll(c.Engine.Membership.JoinInvitations)(ctx, call)
			return err
		},
		"joins": func(call *usecase.Call) error {
			_, err := testbed.ListAll(c.Engine.Membership.Joins)(ctx, call)
			return err
		},
		"digest": func(call *usecase.Call) error { _, _, err := c.Engine.Membership.Digests(ctx, call); return err },
	}
	changes := map[string]func(*usecase.Call) error{
		"invite": func(call *usecase.Call) error {
			_, _, err := c.Engine.Membership.InviteMember(ctx, call, 0)
			return err
		},
		"drop": func(call *usecase.Call) error { return c.Engine.Membership.DropJoinInvitation(ctx, call, "x") },
		"approve": func(call *usecase.Call) error {
			_, err := c.Engine.Membership.ApproveJoin(ctx, call, "x", "0123456789abcdef")
			return err
		},
		"deny": func(call *usecase.Call) error { _, err := c.Engine.Membership.DenyJoin(ctx, call, "x"); return err },
		"remove": func(call *usecase.Call) error {
			_, err := c.Engine.Membership.RemoveMember(ctx, call, "x", membership.RemovalSpec{})
			return err
		},
		"transfer": func(call *usecase.Call) error { return c.Engine.Membership.TransferLeadership(ctx, call, "x") },
		"finalise": func(call *usecase.Call) error {
			_, err := c.Engine.Membership.FinalizeVersion(ctx, call, 9)
			return err
		},
	}
	callers := map[string]*usecase.Call{
		"nobody": {}, "application": c.Call(), "owner": c.UserNamed("o", entity.Owner), "backup": c.UserNamed("b", entity.Backup),
		"auditor": c.UserNamed("a", entity.Auditor), "operator": c.Operator,
	}
	for who, call := range callers {
		for name, act := range reads {
			refused := fault.Of(act(call)) == fault.Forbidden || fault.Of(act(call)) == fault.Unauthenticated
			if want := who != "operator" && who != "auditor"; refused != want {
				t.Errorf("%s as %s: refused %v", name, who, refused)
			}
		}
		for name, act := range changes {
			refused := fault.Of(act(call)) == fault.Forbidden || fault.Of(act(call)) == fault.Unauthenticated
			if want := who != "operator"; refused != want {
				t.Errorf("%s as %s: refused %v", name, who, refused)
			}
		}
	}
	// The state machine rejects the write of an operator who loses the role concurrently.
	another := c.UserNamed("p", entity.Operator)
	c.BeforeNext(func() {
		if _, err := c.Store.Node.Propose(ctx, testbed.SetRoles(another, entity.Viewer)); err != nil {
			t.Error(err)
		}
	})
	if _, _, err := c.Engine.Membership.InviteMember(ctx, another, 0); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("got %v, want Unauthenticated", err)
	}
}
