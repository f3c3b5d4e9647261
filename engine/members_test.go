package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// fakeNodes reports the node statuses that the test sets.
type fakeNodes struct {
	mu      sync.Mutex
	nodes   []entity.NodeStatus
	digests []entity.NodeDigest
	led     []string // targets of leadership transfers
	err     error
}

func (f *fakeNodes) Nodes(context.Context) []entity.NodeStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.nodes)
}

func (f *fakeNodes) Digests(context.Context) []entity.NodeDigest { return f.digests }

func (f *fakeNodes) TransferLeadership(_ context.Context, to string) error {
	f.led = append(f.led, to)
	return f.err
}

func healthyNode(id string) entity.NodeStatus {
	return entity.NodeStatus{ID: id, Reachable: true, Voter: true, Healthy: true, Term: 1, Lease: 1500, CommandVersion: command.LatestVersion()}
}

// set defines the nodes. The first is the leader. The prefix "-" marks a node as unreachable, "+" as a non-voter, and
// "!" as reachable but unhealthy.
func (f *fakeNodes) set(ids ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.nodes = nil
	for i, id := range ids {
		n := healthyNode(strings.TrimLeft(id, "-+!"))
		n.Leader = i == 0
		switch id[0] {
		case '-':
			n = entity.NodeStatus{ID: n.ID, Voter: true, Reason: "connection refused"}
		case '+':
			n.Voter = false
		case '!':
			n.Healthy, n.Reason = false, "its disk is full"
		}
		f.nodes = append(f.nodes, n)
	}
}

// clusterFixture is a fixture whose node can be joined. Its first member is node_1.
type clusterFixture struct {
	*fixture
	fleet    *fakeNodes
	giver    *fakeKeyTransfer
	operator *usecase.Call
}

func newClusterFixture(t *testing.T, options ...option) *clusterFixture {
	t.Helper()
	c := &clusterFixture{fleet: &fakeNodes{}, giver: &fakeKeyTransfer{}}
	c.fleet.set("node_1")
	c.fixture = newFixture(t, append(options, func(cfg *engine.Config) { cfg.NodeID, cfg.Nodes, cfg.Keys = "node_1", c.fleet, c.giver })...)
	c.operator = c.userNamed("operator", entity.Operator)
	c.addMember(1)
	return c
}

func member(n int) string { return fmt.Sprintf("node_%d", n) }

// addMember adds a member by proposing the join commands directly, bypassing the engine.
func (c *clusterFixture) addMember(n int) { c.addMemberWith(n, spki(c.t, nodeKey(member(n)).Public())) }

// addMemberWith is addMember for a node with this key.
func (c *clusterFixture) addMemberWith(n int, nodeKey []byte, edits ...func(*entity.Join)) {
	c.t.Helper()
	j := entity.Join{
		ID: "join_" + member(n), Invitation: "joincode_" + member(n), Hash: joincode.Secret{byte(n)}.Hash(), Node: member(n),
		Name: fmt.Sprintf("host-%d", n), Address: fmt.Sprintf("192.0.2.%d:8444", n), Method: entity.JoinShared,
		NodeKey: nodeKey, Check: c.giver.KeyCheckValues(), CommandVersion: command.LatestVersion(),
		State: entity.JoinWaiting, CreatedAt: 10, ExpiresAt: 20,
	}
	for _, edit := range edits {
		edit(&j)
	}
	for _, cmd := range []command.Command{
		command.CreateJoinInvitation{Invitation: entity.JoinInvitation{ID: j.Invitation, Hash: j.Hash, CreatedAt: 1, ExpiresAt: 15}},
		command.RequestJoin{Join: j},
		command.DecideJoin{ID: j.ID, Approve: true, Fingerprint: j.Fingerprint(), By: "appliance", At: 11},
		command.CompleteJoin{ID: j.ID, At: 12},
	} {
		if _, err := c.store.Node.Propose(c.t.Context(), cmd); err != nil {
			c.t.Fatal(err)
		}
	}
}

// wantError fails the test unless err has the given kind and contains says.
func wantError(t *testing.T, err error, kind fault.Kind, says string) {
	t.Helper()
	var e *fault.Error
	if !errors.As(err, &e) || e.Kind != kind || !strings.Contains(e.Detail+fmt.Sprint(e.Fields), says) {
		t.Errorf("the error is %v, want %s: %s", err, kind.Code(), says)
	}
}

// The status describes fault tolerance accurately and recommends an action.
func TestFaultToleranceInWords(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	c.addMember(2)
	c.addMember(3)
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
		"not healthy":     {[]string{"node_1", "node_2", "!node_3"}, "node_1", 3, 0, "2 of 3 nodes are healthy: one more failure stops all requests, including encryption; start, repair or replace host-3"},
		"two of three":    {[]string{"!node_1", "-node_2", "node_3"}, "node_1", 3, -1, "1 of 3 nodes are healthy, which is below quorum"},
		"catching up":     {[]string{"node_1", "+node_2"}, "node_1", 1, 0, "no fault tolerance: this is a single-node cluster; add two nodes; non-voters still catching up: host-2"},
		"nobody is known": {nil, "", 0, -1, "cluster membership is unknown"},
	} {
		c.fleet.set(test.nodes...)
		s, err := c.engine.ClusterStatus(t.Context(), c.operator)
		if err != nil {
			t.Fatal(err)
		}
		if s.Leader != test.leader || s.Quorum.Voters != test.voters || s.Quorum.Spare() != test.spare || !strings.HasPrefix(s.FaultTolerance, test.says) {
			t.Errorf("%s: leader %q, %+v: %s", name, s.Leader, s.Quorum, s.FaultTolerance)
		}
	}
	// If two nodes claim leadership, the later term wins. A node that is not known yet is listed as a non-voter.
	c.fleet.set("node_1", "node_2")
	c.fleet.nodes[1].Leader, c.fleet.nodes[1].Term = true, 2
	s, err := c.engine.ClusterStatus(t.Context(), c.operator)
	if err != nil || s.Leader != "node_2" || s.Node != "node_1" || len(s.Members) != 3 || s.Members[0].Status.Lease != 1500 ||
		s.Members[2].Status.Reachable || s.Members[2].Status.Voter || s.Members[2].Status.Reason == "" {
		t.Fatalf("%+v, %v", s, err)
	}
}

// A node without a cluster port reports that it cannot be joined.
func TestClusterWithoutAPort(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	operator := w.userNamed("operator", entity.Operator)
	_, err := w.engine.ClusterStatus(t.Context(), operator)
	wantError(t, err, fault.Unavailable, "cluster operations are unavailable")
	_, _, err = w.engine.InviteMember(t.Context(), operator, 0)
	wantError(t, err, fault.Conflict, "cluster.listen")
	_, _, err = w.engine.Digests(t.Context(), operator)
	wantError(t, err, fault.Unavailable, "cluster operations are unavailable")
}

func TestInviteMember(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	for n := 2; n <= 4; n++ {
		c.addMember(n)
	}
	i, code, err := c.engine.InviteMember(t.Context(), c.operator, 0)
	if err != nil {
		t.Fatal(err)
	}
	if i.ExpiresAt-i.CreatedAt != time.Hour.Milliseconds() || i.Hash != code.Secret.Hash() || i.CreatedBy != c.operator.Subject.ID ||
		code.ClusterID != "cluster_1" || code.Secret == (joincode.Secret{}) ||
		!slices.Equal(code.Addresses, []string{"192.0.2.1:8444", "192.0.2.2:8444", "192.0.2.3:8444"}) {
		t.Fatalf("%+v, %+v", i, code)
	}
	_, other, err := c.engine.InviteMember(t.Context(), c.operator, 24*time.Hour)
	if err != nil || other.Secret == code.Secret {
		t.Fatal("two codes are the same", err)
	}
	for _, lifetime := range []time.Duration{-1, time.Second, 24*time.Hour + 1} {
		_, _, err := c.engine.InviteMember(t.Context(), c.operator, lifetime)
		wantError(t, err, fault.Malformed, "expires_minutes")
	}
	list, err := listAll(c.engine.JoinInvitations)(t.Context(), c.operator)
	if err != nil || len(list) != 2 {
		t.Fatalf("%d, %v", len(list), err)
	}
	c.clock.Add(int64(time.Hour))
	if list, err = listAll(c.engine.JoinInvitations)(t.Context(), c.operator); err != nil || len(list) != 1 || list[0].Hash != other.Secret.Hash() {
		t.Fatalf("%d, %v", len(list), err)
	}
	if err := c.engine.DropJoinInvitation(t.Context(), c.operator, list[0].ID); err != nil {
		t.Fatal(err)
	}
	wantError(t, c.engine.DropJoinInvitation(t.Context(), c.operator, list[0].ID), fault.NotFound, "invitation not found")
	// A join code entered in place of an ID must not reach the audit log.
	text, err := code.Encode()
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, c.engine.DropJoinInvitation(t.Context(), c.operator, text), fault.NotFound, "invitation not found")
	if r := c.audit.last.Load(); !strings.HasPrefix(r.Resource, "[invitation code withheld: ") {
		t.Errorf("the record names %q", r.Resource)
	}
}

func TestRemoveOnlyVoterAdvisesSwitchover(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	c.addMember(2)
	c.propose(command.SetStandby{Members: []string{member(2)}, Standby: true})
	c.fleet.set("node_1", "+node_2")
	want := func(advice string) {
		t.Helper()
		for _, force := range []bool{false, true} {
			_, err := c.engine.RemoveMember(t.Context(), c.operator, member(1), fleet.RemovalSpec{Force: force})
			wantError(t, err, fault.Conflict, advice)
		}
	}
	want("(host-2) with 'cryptoserve cluster switchover")
	c.propose(command.RemoveMember{ID: member(2), At: 1})
	want("decommission")
}

// Removing a member must preserve quorum unless forced, and the last member cannot be removed.
func TestRemoveMember(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	remove := func(id string, force bool) error {
		_, err := c.engine.RemoveMember(t.Context(), c.operator, id, fleet.RemovalSpec{Force: force, Reason: "because"})
		return err
	}
	for _, force := range []bool{false, true} {
		wantError(t, remove("node_1", force), fault.Conflict, "last node")
	}
	c.addMember(2)
	c.addMember(3)
	stop := errors.New("enough")
	var proposed []command.Command
	c.store.onPropose = func(cmd command.Command) error {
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
		c.fleet.set(test.nodes...)
		err := remove(test.id, test.force)
		r := c.audit.last.Load()
		switch {
		case test.says == "" && (!errors.Is(err, stop) || len(proposed) != 1 || proposed[0].(command.RemoveMember).ID != test.id):
			t.Errorf("%s: %v, proposed %+v", name, err, proposed)
		case test.says != "" && (err == nil || !strings.Contains(err.Error(), test.says) || proposed != nil):
			t.Errorf("%s: %v", name, err)
		case r.Action != "cluster.remove" || r.Resource != test.id || test.force && test.says == "" && r.Cause != "forced":
			t.Errorf("%s: recorded %+v", name, r)
		}
	}
	_, err := c.engine.RemoveMember(t.Context(), c.operator, "node_3", fleet.RemovalSpec{Reason: strings.Repeat("r", entity.ReasonMax+1)})
	wantError(t, err, fault.Malformed, "must be at most")
}

func TestTransferLeadership(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	transfer := func(to string) error { return c.engine.TransferLeadership(t.Context(), c.operator, to) }
	wantError(t, transfer(""), fault.Conflict, "no other voter")
	c.addMember(2)
	c.addMember(3)
	c.fleet.set("node_1", "node_2", "-node_3")
	wantError(t, transfer("node_1"), fault.Conflict, "already the leader")
	wantError(t, transfer("node_3"), fault.Conflict, "unreachable")
	wantError(t, transfer("node_9"), fault.NotFound, "node not found")
	c.fleet.set("node_1", "node_2", "+node_3")
	wantError(t, transfer("node_3"), fault.Conflict, "catching up")
	if len(c.fleet.led) != 0 {
		t.Fatal(c.fleet.led)
	}
	for _, to := range []string{"", "node_2"} {
		if err := transfer(to); err != nil {
			t.Fatal(err)
		}
	}
	c.fleet.err = fault.New(fault.LedgerUnavailable, "test", "it did not take over in time")
	wantError(t, transfer("node_2"), fault.LedgerUnavailable, "in time")
	if !slices.Equal(c.fleet.led, []string{"", "node_2", "node_2"}) || c.audit.last.Load().Code != fault.LedgerUnavailable.Code() {
		t.Fatalf("%v, %+v", c.fleet.led, c.audit.last.Load())
	}
}

// A diverging state digest is reported no matter how many others match.
func TestDigests(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	at := func(id string, index uint64, digest byte) entity.NodeDigest {
		return entity.NodeDigest{ID: id, Applied: index, Digest: [32]byte{digest}}
	}
	silent := entity.NodeDigest{ID: "node_3", Reason: "it did not answer"}
	for name, test := range map[string]struct {
		list []entity.NodeDigest
		want fleet.Agreement
	}{
		"all equal":          {[]entity.NodeDigest{at("1", 5, 1), at("2", 5, 1), at("3", 5, 1)}, fleet.Agree},
		"one":                {[]entity.NodeDigest{at("1", 5, 1)}, fleet.Agree},
		"one differs":        {[]entity.NodeDigest{at("1", 5, 1), at("2", 5, 2), at("3", 5, 1)}, fleet.Differ},
		"at other places":    {[]entity.NodeDigest{at("1", 5, 1), at("2", 6, 2)}, fleet.Unknown},
		"one is silent":      {[]entity.NodeDigest{at("1", 5, 1), at("2", 5, 1), silent}, fleet.Unknown},
		"silent and differs": {[]entity.NodeDigest{silent, at("1", 5, 1), at("2", 5, 2)}, fleet.Differ},
		"one has stopped":    {[]entity.NodeDigest{at("1", 5, 1), {ID: "2", Applied: 3, Reason: "diverged"}}, fleet.Differ},
		"none":               {nil, fleet.Unknown},
	} {
		c.fleet.digests = test.list
		list, got, err := c.engine.Digests(t.Context(), c.operator)
		if err != nil || got != test.want || !slices.Equal(list, test.list) {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestFinalizeVersion(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	c.addMember(2)
	finalise := func(version uint32) error {
		_, err := c.engine.FinalizeVersion(t.Context(), c.operator, version)
		return err
	}
	newest := command.LatestVersion()
	already := fmt.Sprintf("already uses protocol version %d", newest)
	wantError(t, finalise(0), fault.Conflict, already)
	wantError(t, finalise(newest), fault.Conflict, already)
	wantError(t, finalise(newest+1), fault.Conflict,
		fmt.Sprintf("host-1 supports up to protocol version %d, host-2 supports up to protocol version %d", newest, newest))
}

// Operators can manage the cluster, auditors can view it, and other roles are denied.
func TestClusterPermissions(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	ctx := t.Context()
	reads := map[string]func(*usecase.Call) error{
		"status":      func(call *usecase.Call) error { _, err := c.engine.ClusterStatus(ctx, call); return err },
		"invitations": func(call *usecase.Call) error { _, err := listAll(c.engine.JoinInvitations)(ctx, call); return err },
		"joins":       func(call *usecase.Call) error { _, err := listAll(c.engine.Joins)(ctx, call); return err },
		"digest":      func(call *usecase.Call) error { _, _, err := c.engine.Digests(ctx, call); return err },
	}
	changes := map[string]func(*usecase.Call) error{
		"invite": func(call *usecase.Call) error { _, _, err := c.engine.InviteMember(ctx, call, 0); return err },
		"drop":   func(call *usecase.Call) error { return c.engine.DropJoinInvitation(ctx, call, "x") },
		"approve": func(call *usecase.Call) error {
			_, err := c.engine.ApproveJoin(ctx, call, "x", "0123456789abcdef")
			return err
		},
		"deny": func(call *usecase.Call) error { _, err := c.engine.DenyJoin(ctx, call, "x"); return err },
		"remove": func(call *usecase.Call) error {
			_, err := c.engine.RemoveMember(ctx, call, "x", fleet.RemovalSpec{})
			return err
		},
		"transfer": func(call *usecase.Call) error { return c.engine.TransferLeadership(ctx, call, "x") },
		"finalise": func(call *usecase.Call) error { _, err := c.engine.FinalizeVersion(ctx, call, 9); return err },
	}
	callers := map[string]*usecase.Call{
		"nobody": {}, "application": c.call(), "owner": c.userNamed("o", entity.Owner), "backup": c.userNamed("b", entity.Backup),
		"auditor": c.userNamed("a", entity.Auditor), "operator": c.operator,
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
	another := c.userNamed("p", entity.Operator)
	c.beforeNext(func() {
		if _, err := c.store.Node.Propose(ctx, setRoles(another, entity.Viewer)); err != nil {
			t.Error(err)
		}
	})
	if _, _, err := c.engine.InviteMember(ctx, another, 0); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("%v", err)
	}
}
