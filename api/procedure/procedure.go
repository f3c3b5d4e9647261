// Package procedure decides the steps of the cluster procedures that the CLI and the console share. It stores nothing:
// each procedure is a function from the API's responses and a few parameters to its progress, so any operator can
// resume it on any node. The nodes enforce the safety of each step.
package procedure

import (
	"cmp"
	"slices"

	"cryptoserve/api/wire"
)

// State is the state of a step.
type State string

// The states of a step.
const (
	Done    State = "done"
	Ready   State = "next"    // an operator can perform the step now
	Waiting State = "waiting" // for a node, a host or a second operator
	Pending State = "to do"   // an earlier step comes first
	Failed  State = "failed"
)

// Step is one step of a procedure.
type Step struct {
	ID     string // of the node, join or request to which the step applies, if any
	Name   string
	State  State
	Detail string
}

// Rollout is the progress of a procedure that restarts nodes one at a time. It has a step for each node.
type Rollout struct {
	Steps   []Step
	Blocker string // why no node may restart now, or ""
}

// First returns the first step in a state, or nil.
func (r Rollout) First(state State) *Step {
	if i := slices.IndexFunc(r.Steps, func(s Step) bool { return s.State == state }); i >= 0 {
		return &r.Steps[i]
	}
	return nil
}

// Members returns the active members by ID.
func Members(s *wire.Cluster) map[string]*wire.ClusterMember {
	members := map[string]*wire.ClusterMember{}
	for i := range s.Members {
		if m := &s.Members[i]; m.Now != nil {
			members[m.ID] = m
		}
	}
	return members
}

func nameOf(m *wire.ClusterMember) string { return cmp.Or(m.Name, m.ID) }

// unreachable describes a member that does not respond. It advises unsealing only if the member is known to be sealed.
func unreachable(s *wire.Cluster, m *wire.ClusterMember) string {
	sealed := func(n wire.NodeHealth) bool { return n.ID == m.ID && n.State == wire.StateSealed }
	if s.Health != nil && slices.ContainsFunc(s.Health.Nodes, sealed) {
		return nameOf(m) + " is unreachable because it is sealed; run 'cryptoserve unseal' on its host"
	}
	return nameOf(m) + " is unreachable, which is normal during a restart; if this lasts, check its host"
}

// stateOf returns Done if done is set, and otherwise the given state.
func stateOf(done bool, otherwise State) State {
	if done {
		return Done
	}
	return otherwise
}
