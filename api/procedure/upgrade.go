package procedure

import (
	"slices"

	"cryptoserve/api/wire"
)

// Upgrade restarts nodes into the versions that are installed on their hosts.
type Upgrade struct {
	Only      string   // ID of the node to upgrade, or "" for all nodes
	Restarted []string // IDs of the nodes that this upgrade has restarted
}

// Progress returns a step for each node. A node that is still outdated after its restart has Failed, which stops the
// upgrade.
func (u Upgrade) Progress(s *wire.Cluster) Rollout {
	p := Rollout{Blocker: restartBlocker(s, u.Only)}
	next := nextOutdatedNode(s, u.Only)
	for i := range s.Members {
		m := &s.Members[i]
		if m.Now == nil || u.Only != "" && m.ID != u.Only {
			continue
		}
		step := Step{ID: m.ID, Name: nameOf(m), State: Pending, Detail: m.Program + " → " + m.Installed}
		restarted := slices.Contains(u.Restarted, m.ID)
		switch {
		case m.Installed == "":
			step.State, step.Detail = Waiting, "the installed version is unknown"
		case m.Installed == m.Program:
			step.State, step.Detail = Done, "runs the installed version, "+m.Program
		case restarted && !m.Now.Healthy:
			step.State = Waiting
			if m == next && p.Blocker == "" { // a standby, which restartBlocker ignores
				p.Blocker = step.Name + " is unhealthy: " + m.Now.Reason
			}
		case m != next || p.Blocker != "":
		case restarted:
			step.State, step.Detail = Failed, "restarted with version "+m.Program+" instead of "+m.Installed
		default:
			step.State = Ready
		}
		p.Steps = append(p.Steps, step)
	}
	return p
}

// restartBlocker returns the reason why no node can safely restart now, or "" if a restart is safe. The "only"
// parameter is the ID of the node to upgrade, or empty for all nodes. Each node to be upgraded must report its
// installed version; other nodes need not.
func restartBlocker(s *wire.Cluster, only string) string {
	for i := range s.Members {
		m := &s.Members[i]
		name := nameOf(m)
		switch n := m.Now; {
		case n == nil, m.Standby && only != m.ID: // the cluster does not depend on a standby
		case !n.Reachable:
			return unreachable(s, m)
		case !n.Healthy:
			return name + " is unhealthy: " + n.Reason
		case m.Standby:
		case !n.Voter:
			return name + " is still catching up"
		case n.LeaseMS == 0:
			return name + " has no lease yet"
		case m.Installed == "" && (only == "" || only == m.ID):
			return name + " does not report its installed version"
		}
	}
	if s.Leader == "" {
		return "the cluster has no leader"
	}
	return ""
}

// nextOutdatedNode returns a node that is not running its installed version, or nil. The leader is chosen last.
func nextOutdatedNode(s *wire.Cluster, only string) (next *wire.ClusterMember) {
	for i := range s.Members {
		m := &s.Members[i]
		if m.Now == nil || m.Installed == m.Program || only != "" && m.ID != only {
			continue
		}
		if m.Standby && m.Installed == "" { // unreachable; it is upgraded separately
			continue
		}
		if next == nil || next.ID == s.Leader {
			next = m
		}
	}
	return next
}
