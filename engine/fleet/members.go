package fleet

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/incident"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/latency"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// ContainNode removes a node that somebody else may have controlled, and everything that they may have learned there that gives
// a right. Force removes it even if the remaining nodes have no majority.
func (f *Fleet) ContainNode(ctx context.Context, c *usecase.Call, id string, force bool, seen string) (*incident.Plan, error) {
	return f.base.Contain(ctx, c, rights.ContainNode, id, seen, func(*directory.User) (*incident.Plan, command.Command, error) {
		status, err := f.clusterStatus(ctx)
		if err != nil {
			return nil, nil, err
		}
		view, now := f.replica.View(), f.now().UnixMilli()
		switch m := view.Member(id); {
		case m == nil:
			return nil, nil, errNoMember
		case m.Status == directory.MemberActive:
			if err := checkRemoval(status, id, force); err != nil {
				return nil, nil, err
			}
		}
		if id == f.config.NodeID {
			return nil, nil, fault.New(fault.Conflict, "engine.incident",
				"this is the node that you are asking: whoever has it sees your session; ask another node")
		}
		return incident.Node(view, view.Member(id), now), command.ContainNode{Member: id, At: now, Keep: c.Subject.Session}, nil
	})
}

// Default and maximum lifetime of an invitation to join.
const (
	JoinInvitationLifetime = time.Hour
	JoinInvitationMost     = directory.JoinInvitationMost
)

var (
	errClusterUnavailable = fault.New(fault.Unavailable, "engine.cluster", "this node does not know how the others are")
	errNoClusterPort      = fault.New(fault.Conflict, "engine.cluster",
		"this node has no cluster port, so no other can join: set cluster.listen and start it again")
	errNoMember = fault.New(fault.NotFound, "engine.cluster", "there is no such node in the cluster")
)

// MemberInfo is a node of the cluster as seen by the answering node.
type MemberInfo struct {
	Record *directory.Member
	// Now is how the node is; nil for a removed one.
	Now *directory.NodeStatus
	// Certificates are those that the node shows and trusts; none when it does not answer.
	Certificates []Certificate
	// Installed is the version of the program on its machine; empty while it is not known.
	Installed string
	// Token is how its token is, and TokenTook how long the calls of the last hour took; nil when it does not answer.
	Token     *TokenState
	TokenTook latency.Counts
}

// ClusterStatus is the state of the cluster as seen by the answering node.
type ClusterStatus struct {
	Record  *directory.Cluster
	Trusted [][]byte     // certificates of CAs, DER, that programs must trust, the one in use first
	Node    string       // which answers
	Leader  string       // empty while there is none
	Members []MemberInfo // in order of id, removed ones too
	Quorum  Quorum
	// FaultTolerance says in words how many nodes may fail, and what to do.
	FaultTolerance string
	// Upgrade is what is left of one; nil is nothing.
	Upgrade *Upgrade
	// Notices are what waits for a person.
	Notices []Notice
	Backups string // how the scheduled ones are, in words
	Tokens  string // whose tokens open the backups, in words
	// Activity is what the nodes that answer did with data in each minute of the last hour, the oldest first.
	Activity []Minute
}

// Quorum counts the voters and those that are healthy.
type Quorum struct {
	Voters   int // nodes whose agreement counts
	Healthy  int // of them, those that could vote, lead and serve
	Majority int // how many must agree
}

// Spare is how many more nodes can fail; negative while no majority is healthy.
func (q Quorum) Spare() int { return q.Healthy - q.Majority }

// ClusterStatus says how the cluster and each of its nodes are.
func (f *Fleet) ClusterStatus(ctx context.Context, c *usecase.Call) (*ClusterStatus, error) {
	return usecase.Read(f.base, c, rights.ReadCluster, "", func() (*ClusterStatus, error) {
		f.RefreshBackupStatus()
		s, err := f.clusterStatus(ctx)
		if err != nil || f.config.Facts == nil {
			return s, err
		}
		facts := f.config.Facts(ctx)
		s.Tokens, _ = f.hsmRedundancy(facts)
		s.Activity = mergeActivity(facts)
		for i := range s.Members {
			for _, n := range facts {
				if m := &s.Members[i]; m.Record.ID == n.ID {
					m.Certificates, m.Installed, m.Token = n.Certificates, n.Installed, n.State
					for i := range n.Activity {
						m.TokenTook.Add(&n.Activity[i].Token)
					}
				}
			}
		}
		return s, nil
	})
}

// LookAtCluster returns what ClusterStatus does, but for the certificates and tokens of the nodes, to the appliance itself. It is nil while
// nobody knows how many nodes can fail.
func (f *Fleet) LookAtCluster(ctx context.Context) *ClusterStatus {
	s, err := f.clusterStatus(ctx)
	if err != nil || s.Quorum.Voters == 0 {
		return nil
	}
	return s
}

func (f *Fleet) clusterStatus(ctx context.Context) (*ClusterStatus, error) {
	if f.config.Nodes == nil {
		return nil, errClusterUnavailable
	}
	view := f.replica.View()
	record := f.clusterRecord()
	if record == nil {
		return nil, fault.New(fault.Unavailable, "engine.cluster", "this node has not learned of its cluster yet: try again")
	}
	s := &ClusterStatus{Record: record, Trusted: f.trustedCAs(), Node: f.config.NodeID}
	now := f.config.Nodes.Nodes(ctx)
	leads := -1
	for _, m := range view.Members() {
		info := MemberInfo{Record: m}
		if i := slices.IndexFunc(now, func(n directory.NodeStatus) bool { return n.ID == m.ID }); i >= 0 && m.Status == directory.MemberActive {
			info.Now = &now[i]
		} else if m.Status == directory.MemberActive {
			info.Now = &directory.NodeStatus{ID: m.ID, Reason: "nothing is known of it yet"}
		}
		s.Members = append(s.Members, info)
	}
	var unhealthy, nonVoters []string
	for i := range now {
		n := &now[i]
		if n.Leader && (leads < 0 || n.Term > now[leads].Term) { // of two the one before does not know yet
			leads, s.Leader = i, n.ID
		}
		name := memberName(view.Member(n.ID), n.ID)
		switch {
		case !n.Voter:
			nonVoters = append(nonVoters, name)
			continue
		case n.Reachable && n.Healthy:
			s.Quorum.Healthy++
		default:
			unhealthy = append(unhealthy, name)
		}
		s.Quorum.Voters++
	}
	s.Quorum.Majority = s.Quorum.Voters/2 + 1
	s.FaultTolerance = describeFaultTolerance(s.Quorum, unhealthy)
	s.Upgrade, s.Notices, s.Backups = f.Upgrade(), collectNotices(view, f.now().UnixMilli()), f.backupSummary()
	if len(nonVoters) > 0 {
		s.FaultTolerance += "; not counted, because they are catching up: " + strings.Join(nonVoters, ", ")
	}
	return s, nil
}

// memberName is what people call a node.
func memberName(m *directory.Member, id string) string {
	if m == nil || m.Name == "" {
		return id
	}
	return m.Name
}

// describeFaultTolerance says how many more nodes may fail, and what to do. away are the voters that are not healthy.
func describeFaultTolerance(q Quorum, unhealthy []string) string {
	spare, names := q.Spare(), strings.Join(unhealthy, ", ")
	switch {
	case q.Voters == 0:
		return "it is not known who belongs to the cluster: wait, or look at another node"
	case len(unhealthy) == 0 && q.Voters == 1:
		return "no node may fail: there is only one; add two nodes"
	case len(unhealthy) == 0 && spare == 0:
		return "no node may fail: one more failure stops writes; add a node"
	case len(unhealthy) == 0:
		return fmt.Sprintf("%d of %d nodes can fail", spare, q.Voters)
	case spare < 0:
		return fmt.Sprintf("%d of %d nodes are healthy, which is no majority: changes may be refused, and nodes may stop serving; start or "+
			"mend %s, and only if most never answer again go on with one node (cryptoserved cluster force-new)", q.Healthy, q.Voters, names)
	case spare == 0:
		return fmt.Sprintf("%d of %d nodes are healthy: one more failure stops writes; start or mend %s, or remove it and add another",
			q.Healthy, q.Voters, names)
	default:
		return fmt.Sprintf("%d of %d nodes are healthy: %d more can fail; start or mend %s, or remove it and add another",
			q.Healthy, q.Voters, spare, names)
	}
}

// InviteMember creates a code with which one node may ask to join, within lifetime; 0 means JoinInvitationLifetime. Only the
// hash of the code is stored, so it is returned once.
func (f *Fleet) InviteMember(
	ctx context.Context, c *usecase.Call, lifetime time.Duration,
) (*directory.JoinInvitation, *joincode.Code, error) {
	return f.inviteMember(ctx, c, lifetime, "")
}

// InviteFirst is InviteMember for the first run, on behalf of the first operator: another one is to approve who comes.
func (f *Fleet) InviteFirst(ctx context.Context, c *usecase.Call, operator string) (*directory.JoinInvitation, *joincode.Code, error) {
	return f.inviteMember(ctx, c, JoinInvitationMost, operator)
}

func (f *Fleet) inviteMember(
	ctx context.Context, c *usecase.Call, lifetime time.Duration, onBehalfOf string,
) (*directory.JoinInvitation, *joincode.Code, error) {
	r := c.Begin(rights.InviteMember)
	i := &directory.JoinInvitation{ID: "joincode_" + usecase.RandomID()}
	r.Resource = i.ID
	var code *joincode.Code
	err := f.base.ChangeAs(ctx, c, &r, rights.InviteMember, func(by *directory.User) (command.Command, error) {
		if lifetime == 0 {
			lifetime = JoinInvitationLifetime
		}
		if lifetime < time.Minute || lifetime > JoinInvitationMost {
			return nil, fault.BadField("expires_minutes", "must be 1 to 1440, which is a day")
		}
		var err error
		if code, err = f.newJoinCode(); err != nil {
			return nil, err
		}
		now := f.now()
		i.Hash, i.CreatedAt, i.ExpiresAt = code.Secret.Hash(), now.UnixMilli(), now.Add(lifetime).UnixMilli()
		if i.CreatedBy = onBehalfOf; by != nil {
			i.CreatedBy = by.ID
		}
		return command.CreateJoinInvitation{Invitation: *i}, nil
	})
	if err != nil {
		return nil, nil, err
	}
	return i, code, nil
}

// newJoinCode creates a code that starts with this node's address.
func (f *Fleet) newJoinCode() (*joincode.Code, error) {
	view := f.replica.View()
	record := f.clusterRecord()
	code := &joincode.Code{}
	self := view.Member(f.config.NodeID)
	if self != nil && self.ClusterAddress() != "" {
		code.Addresses = append(code.Addresses, self.Address)
	}
	for _, m := range view.Members() {
		if m.Status == directory.MemberActive && m.ID != f.config.NodeID && m.Address != "" && len(code.Addresses) < joincode.MaxAddresses {
			code.Addresses = append(code.Addresses, m.Address)
		}
	}
	if f.config.Nodes == nil || f.config.Keys == nil || record == nil || len(code.Addresses) == 0 {
		return nil, errNoClusterPort
	}
	code.ClusterID, code.Fingerprint = record.ID, sha256.Sum256(record.CACertificate)
	code.Since4 = record.Since4()
	rand.Read(code.Secret[:])
	return code, nil
}

// JoinInvitations lists the invitations that can still be used, in order of id.
func (f *Fleet) JoinInvitations(_ context.Context, c *usecase.Call, part usecase.Part) (usecase.List[*directory.JoinInvitation], error) {
	now := f.now().UnixMilli()
	return usecase.ListRecords(f.base, c, rights.ListJoins, func(view usecase.View, _ usecase.TenantView) usecase.List[*directory.JoinInvitation] {
		return usecase.ListOf(view.JoinInvitationsIn(part), func(i *directory.JoinInvitation) string { return usecase.Unexpired(i.ID, i.ExpiresAt, now) })
	})
}

// DropJoinInvitation withdraws an invitation to join.
func (f *Fleet) DropJoinInvitation(ctx context.Context, c *usecase.Call, id string) error {
	r := c.Begin(rights.DropJoinInvitation)
	r.Resource = id
	return f.base.ChangeAs(ctx, c, &r, rights.DropJoinInvitation, func(*directory.User) (command.Command, error) {
		if !slices.ContainsFunc(f.replica.View().JoinInvitations(), func(i *directory.JoinInvitation) bool { return i.ID == id }) {
			return nil, fault.New(fault.NotFound, "engine.join", "there is no such invitation")
		}
		return command.DropJoinInvitation{ID: id}, nil
	})
}

// RemovalSpec holds the options of a removal.
type RemovalSpec struct {
	// Force removes it even if the rest has no majority then.
	Force  bool
	Reason string // for the node's log
}

// RemoveMember removes a node permanently. It returns once no node accepts it any more.
func (f *Fleet) RemoveMember(ctx context.Context, c *usecase.Call, id string, in RemovalSpec) (*directory.Member, error) {
	r := c.Begin(rights.RemoveMember)
	r.Resource = id
	err := f.base.ChangeAs(ctx, c, &r, rights.RemoveMember, func(*directory.User) (command.Command, error) {
		if err := f.base.CheckReason(in.Reason); err != nil {
			return nil, err
		}
		status, err := f.clusterStatus(ctx)
		if err != nil {
			return nil, err
		}
		if err := checkRemoval(status, id, in.Force); err != nil {
			return nil, err
		}
		if in.Force {
			r.Cause = "forced"
		}
		return command.RemoveMember{ID: id, At: f.now().UnixMilli()}, nil
	})
	if err != nil {
		return nil, err
	}
	f.log.Warn("a member was removed", "member", id, "forced", in.Force, "reason", in.Reason, "request", c.RequestID)
	return f.replica.View().Member(id), nil
}

// checkRemoval refuses to remove a node that is no member, the last member, and, unless forced, one without which the others have
// no majority.
func checkRemoval(s *ClusterStatus, id string, force bool) error {
	active := 0
	var found *MemberInfo
	for i := range s.Members {
		m := &s.Members[i]
		if m.Record.ID == id {
			found = m
		}
		if m.Record.Status == directory.MemberActive {
			active++
		}
	}
	switch {
	case found == nil:
		return errNoMember
	case found.Record.Status != directory.MemberActive:
		return fault.New(fault.Conflict, "engine.cluster", "the node was removed already")
	case active == 1:
		return fault.New(fault.Conflict, "engine.cluster", "it is the last node: to end a cluster, stop it and delete its data directory")
	case force || !found.Now.Voter:
		return nil
	}
	rest := Quorum{Voters: s.Quorum.Voters - 1, Healthy: s.Quorum.Healthy}
	if found.Now.Reachable && found.Now.Healthy {
		rest.Healthy--
	}
	rest.Majority = rest.Voters/2 + 1
	if rest.Spare() < 0 {
		return fault.New(fault.Conflict, "engine.cluster", fmt.Sprintf("%d of the %d nodes that would be left answer, and %d must: nothing "+
			"could be written any more; start the others first, or remove it by force if they never come back", rest.Healthy, rest.Voters,
			rest.Majority))
	}
	return nil
}

// TransferLeadership makes a member the leader, or any up-to-date one if to is empty.
func (f *Fleet) TransferLeadership(ctx context.Context, c *usecase.Call, to string) error {
	r := c.Begin(rights.TransferLeadership)
	r.Resource = to
	_, err := f.base.AuthorizeUser(c, rights.TransferLeadership)
	if err == nil {
		err = f.checkLeadershipTransfer(ctx, to)
	}
	if err != nil {
		return f.base.Finish(c, &r, err)
	}
	r.Administrative = true
	return f.base.RecordAround(c, &r, func() error { return f.config.Nodes.TransferLeadership(ctx, to) })
}

func (f *Fleet) checkLeadershipTransfer(ctx context.Context, to string) error {
	s, err := f.clusterStatus(ctx)
	switch {
	case err != nil:
		return err
	case s.Quorum.Voters < 2:
		return fault.New(fault.Conflict, "engine.cluster", "there is no other node that could lead: add one first")
	case to == "":
		return nil
	case to == s.Leader:
		return fault.New(fault.Conflict, "engine.cluster", "the node leads already")
	}
	for _, m := range s.Members {
		switch {
		case m.Record.ID != to || m.Record.Status != directory.MemberActive:
		case !m.Now.Reachable || !m.Now.Healthy:
			return fault.New(fault.Conflict, "engine.cluster", "the node does not answer, or is not healthy: it cannot lead")
		case !m.Now.Voter:
			return fault.New(fault.Conflict, "engine.cluster", "the node is still catching up: it can lead when it has a vote")
		default:
			return nil
		}
	}
	return errNoMember
}

// Agreement is the result of comparing digests.
type Agreement string

// Results of comparing digests. Unknown means that fewer than two nodes are at one index, or some did not answer and none differs.
const (
	Agree   Agreement = "equal"
	Differ  Agreement = "different"
	Unknown Agreement = "unknown"
)

// Digests returns the digest of each node's state, and whether those at the same index are equal. A difference means that
// replicas have diverged, which must never happen.
func (f *Fleet) Digests(ctx context.Context, c *usecase.Call) ([]directory.NodeDigest, Agreement, error) {
	r := c.Begin(rights.ReadDigest)
	_, err := f.base.AuthorizeUser(c, rights.ReadDigest)
	if err == nil && f.config.Nodes == nil {
		err = errClusterUnavailable
	}
	var list []directory.NodeDigest
	verdict := Unknown
	if err == nil {
		list = f.config.Nodes.Digests(ctx)
		if verdict = compareDigests(list); verdict == Differ {
			f.log.Error("nodes have different states at one index: remove the node that differs and let it join again",
				"digests", list)
			r.Cause = "different"
		}
	}
	if err := f.base.Finish(c, &r, err); err != nil {
		return nil, Unknown, err
	}
	return list, verdict, nil
}

func compareDigests(list []directory.NodeDigest) Agreement {
	at := map[uint64][32]byte{}
	whole := true
	for _, d := range list {
		if d.Reason != "" {
			whole = false
			continue
		}
		if before, ok := at[d.Applied]; ok && before != d.Digest {
			return Differ
		}
		at[d.Applied] = d.Digest
	}
	if whole && len(at) == 1 {
		return Agree
	}
	return Unknown
}

// Upgrade is a command version that this program supports and the cluster does not use yet.
type Upgrade struct {
	Version uint32
	// Detail explains the state to people, NextStep what to do.
	Detail, NextStep string
}

// Upgrade returns what is left of an upgrade, nil if nothing is. It makes no call to another node.
func (f *Fleet) Upgrade() *Upgrade {
	view, newest := f.replica.View(), command.Newest()
	record := view.Cluster()
	if record == nil || record.Commands() >= newest {
		return nil
	}
	u := &Upgrade{
		Version: newest,
		Detail: fmt.Sprintf("An upgrade is not finished: version %d of the commands is not finalised, so what came with it is refused and "+
			"corrected rules do not hold yet. Until then each node can go back to the program before.", newest),
		NextStep: fmt.Sprintf("Run 'cryptoserve cluster finalise %d' when you are content with the new program.", newest),
	}
	if old := outdatedMembers(view, newest); len(old) > 0 {
		u.NextStep = fmt.Sprintf("Install the new program on the other nodes (%s), then run 'cryptoserve cluster finalise %d'.",
			strings.Join(old, ", "), newest)
	}
	return u
}

// outdatedMembers returns the active members that do not support a version.
func outdatedMembers(view usecase.View, version uint32) (old []string) {
	for _, m := range view.Members() {
		if m.Status == directory.MemberActive && m.CommandVersion < version {
			old = append(old, fmt.Sprintf("%s knows commands up to version %d", memberName(m, m.ID), m.CommandVersion))
		}
	}
	return old
}

// FinaliseVersion lets the cluster use a command version, which all nodes must support. Older programs cannot run in the
// cluster afterwards.
func (f *Fleet) FinaliseVersion(ctx context.Context, c *usecase.Call, version uint32) (*directory.Cluster, error) {
	r := c.Begin(rights.FinaliseVersion)
	r.Resource = fmt.Sprint(version)
	err := f.base.ChangeAs(ctx, c, &r, rights.FinaliseVersion, func(*directory.User) (command.Command, error) {
		if err := f.registerStandalone(ctx); err != nil {
			return nil, err
		}
		view := f.replica.View()
		now := view.Cluster().Commands()
		if version <= now {
			return nil, fault.New(fault.Conflict, "engine.cluster", fmt.Sprintf("the cluster writes commands of version %d already", now))
		}
		if old := outdatedMembers(view, version); len(old) > 0 {
			return nil, fault.New(fault.Conflict, "engine.cluster", "not all nodes know this version: "+strings.Join(old, ", ")+
				"; install a newer program there first")
		}
		return command.FinaliseVersion{Version: version}, nil
	})
	if err != nil {
		return nil, err
	}
	return f.replica.View().Cluster(), nil
}

// CreateCluster records a new cluster. It is the first entry of a log.
func (f *Fleet) CreateCluster(ctx context.Context, c *usecase.Call, cluster directory.Cluster) error {
	cluster.CreatedAt = f.now().UnixMilli()
	cluster.CommandVersion = command.Newest() // nobody in it can be older yet
	return f.base.ChangeResource(ctx, c, rights.CreateCluster, cluster.ID, func() (command.Command, error) {
		return command.CreateCluster{Cluster: cluster}, nil
	})
}
