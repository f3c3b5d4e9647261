package procedure

import (
	"slices"

	"cryptoserve/api/wire"
)

// Upgrade restarts nodes into the versions that are installed on their hosts.
type Upgrade struct {
	Only      string   // ID of the node to upgrade, or "" for all nodes
	Restarted []string // IDs of the nodes that this upgrade has restarted

	// A node without a member record reports no versions in the cluster status. Target is the version that it has
	// agreed to restart into, and Running the version that it runs. Each is "" if unknown.
	Target, Running string
}

// Progress returns a step for each node. A node that is still outdated after its restart has Failed, which stops the
// upgrade.
func (u Upgrade) Progress(s *wire.Cluster) Rollout {
	p := Rollout{Blocker: restartBlocker(s, u.Only)}
	if len(s.Members) == 0 {
		p.Steps = []Step{u.standaloneStep(s.Node)}
		if p.Steps[0].State == Waiting {
			p.Blocker = p.Steps[0].Detail
		}
	}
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

// standaloneStep returns the step of a node without a member record. Restarted must list it only once its process has
// changed.
func (u Upgrade) standaloneStep(id string) Step {
	step := Step{ID: id, Name: "the node"}
	switch {
	case u.Target == "":
		step.State = Ready
	case u.Running == u.Target:
		step.State, step.Detail = Done, "runs the installed version, "+u.Running
	case u.Running == "" || len(u.Restarted) == 0:
		step.State, step.Detail = Waiting, "the node does not run version "+u.Target+" yet"
	default:
		step.State, step.Detail = Failed, "restarted with version "+u.Running+" instead of "+u.Target
	}
	return step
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
			return unreachable(name)
		case !n.Healthy:
			return name + " is unhealthy: " + n.Reason
		case m.Standby:
		case !n.Voter:
			return name + " is still catching up"
		case n.LeaseMS == 0:
			return name + " has no lease yet"
		case m.Installed == "" && (only == "" || only == m.ID):
			return name + " does not report its installed version; if it runs an older version, restart the " +
				"service on its host"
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
