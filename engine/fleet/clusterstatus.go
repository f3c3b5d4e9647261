package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/latency"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// MemberInfo is a node of the cluster as seen by the answering node.
type MemberInfo struct {
	Record *directory.Member
	// Status is how the node is; nil for a removed one.
	Status *directory.NodeStatus
	// Certificates are those that the node shows and trusts; none when it does not answer.
	Certificates []Certificate
	// Installed is the version of the program on its machine; empty while it is not known.
	Installed string
	// HSM is how its token is, and HSMLatency how long the calls of the last hour took; nil when it does not answer.
	HSM        *HSMState
	HSMLatency latency.Counts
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
	Notices       []Notice
	Backups       string // how the scheduled ones are, in words
	HSMRedundancy string // whose tokens open the backups, in words
	// Activity is what the nodes that answer did with data in each minute of the last hour, the oldest first.
	Activity []MinuteActivity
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
	return usecase.Read(f.base, c, rbac.ReadCluster, "", func() (*ClusterStatus, error) {
		f.RefreshBackupStatus()
		s, err := f.clusterStatus(ctx)
		if err != nil || f.config.NodeInfo == nil {
			return s, err
		}
		facts := f.config.NodeInfo(ctx)
		s.HSMRedundancy, _ = f.hsmRedundancy(facts)
		s.Activity = mergeActivity(facts)
		for i := range s.Members {
			for _, n := range facts {
				if m := &s.Members[i]; m.Record.ID == n.ID {
					m.Certificates, m.Installed, m.HSM = n.Certificates, n.Installed, n.HSM
					for i := range n.Activity {
						m.HSMLatency.Add(&n.Activity[i].Token)
					}
				}
			}
		}
		return s, nil
	})
}

// LocalClusterStatus returns what ClusterStatus does, but for the certificates and tokens of the nodes, to the appliance
// itself. It is nil while nobody knows how many nodes can fail.
func (f *Fleet) LocalClusterStatus(ctx context.Context) *ClusterStatus {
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
		return nil, fault.New(fault.Unavailable, "engine.cluster",
			"this node has not learned of its cluster yet: try again")
	}
	s := &ClusterStatus{Record: record, Trusted: f.trustedCAs(), Node: f.config.NodeID}
	now := f.config.Nodes.Nodes(ctx)
	leads := -1
	for _, m := range view.Members() {
		info := MemberInfo{Record: m}
		i := slices.IndexFunc(now, func(n directory.NodeStatus) bool { return n.ID == m.ID })
		if i >= 0 && m.Status == directory.MemberActive {
			info.Status = &now[i]
		} else if m.Status == directory.MemberActive {
			info.Status = &directory.NodeStatus{ID: m.ID, Reason: "nothing is known of it yet"}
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
	s.Upgrade, s.Backups = f.Upgrade(), f.backupSummary()
	s.Notices = f.notices.relevant(collectNotices(view, f.now().UnixMilli()))
	if len(nonVoters) > 0 {
		s.FaultTolerance += "; not counted, because they are catching up: " + strings.Join(nonVoters, ", ")
	}
	return s, nil
}

// describeFaultTolerance describes how many more nodes may fail, and what to do. away are the voters that are not
// healthy.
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
		return fmt.Sprintf("%d of %d nodes are healthy, which is no majority: "+
			"changes may be refused, and nodes may stop serving; start or "+
			"mend %s, and only if most never answer again go on with one node (cryptoserved cluster force-new)",
			q.Healthy, q.Voters, names)
	case spare == 0:
		return fmt.Sprintf("%d of %d nodes are healthy: one more failure stops writes; "+
			"start or mend %s, or remove it and add another",
			q.Healthy, q.Voters, names)
	default:
		return fmt.Sprintf("%d of %d nodes are healthy: %d more can fail; "+
			"start or mend %s, or remove it and add another",
			q.Healthy, q.Voters, spare, names)
	}
}

// Agreement is the result of comparing digests.
type Agreement string

// Results of comparing digests. Unknown means that fewer than two nodes are at one index, or some did not answer and
// none differs.
const (
	Agree   Agreement = "equal"
	Differ  Agreement = "different"
	Unknown Agreement = "unknown"
)

// Digests returns the digest of each node's state, and whether those at the same index are equal. A difference means
// that replicas have diverged, which must never happen.
func (f *Fleet) Digests(ctx context.Context, c *usecase.Call) ([]directory.NodeDigest, Agreement, error) {
	r := c.Begin(rbac.ReadDigest)
	_, err := f.base.AuthorizeUser(c, rbac.ReadDigest)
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
