package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// MasterKeys are the generations of the master key.
type MasterKeys struct {
	Active uint32          // of the cluster
	List   []MasterKeyInfo // in order
	// NextStep says what waits for a person, or for which node; empty is nothing.
	NextStep string
}

// MasterKeyInfo is one generation.
type MasterKeyInfo struct {
	Generation        uint32
	Tenant            string // id of whose own it is; empty is the cluster's
	TenantName        string // empty when it was deleted
	Protects          bool   // new keys are made under it
	Check             []byte // value of the master key; empty until it is made
	BeganAt, ActiveAt int64
	RetiredAt         int64 // since when the nodes delete it; 0 is not yet
	Abandoned         bool  // retired without deleting its keys
	Nodes             []MasterKeyNode
	// Versions is how many key versions need it, Needs all that does.
	Versions int
	Needs    []MasterNeed
	// Removed are the nodes that were removed and whose tokens may still have it.
	Removed []string
}

// MasterNeed counts the records of one kind that need a generation.
type MasterNeed struct {
	keys.Need

	Count int
}

// needsOf returns what needs a generation, in order of name and state, and how many key versions are in it.
func needsOf(found map[keys.Need]int) (list []MasterNeed, versions int) {
	for need, count := range found {
		list = append(list, MasterNeed{need, count})
		if need.State != keys.StateUnknown {
			versions += count
		}
	}
	slices.SortFunc(list, func(a, b MasterNeed) int { return cmp.Or(cmp.Compare(a.What, b.What), cmp.Compare(a.State, b.State)) })
	return list, versions
}

// MasterKeyNode is an active member. Trouble is why it has not got the keys.
type MasterKeyNode struct {
	ID, Name string
	Holds    bool
	Trouble  string
}

// MasterKeys lists the generations of the master key, who has them and what needs them.
func (f *Fleet) MasterKeys(ctx context.Context, c *usecase.Call) (*MasterKeys, error) {
	return usecase.Read(f.base, c, rbac.ReadMasterKeys, "", func() (*MasterKeys, error) {
		if f.replica.View().Cluster() == nil {
			return nil, errNoCluster
		}
		return f.masterKeys(ctx), nil
	})
}

func (f *Fleet) masterKeys(ctx context.Context) *MasterKeys {
	view := f.replica.View()
	out := &MasterKeys{Active: view.Generation("")}
	needs := view.MasterNeeds(f.now().UnixMilli())
	var facts []NodeInfo
	if f.config.NodeInfo != nil {
		facts = f.config.NodeInfo(ctx)
	}
	first := &directory.MasterKey{Generation: 1, BeganAt: view.Cluster().CreatedAt, ActiveAt: view.Cluster().CreatedAt}
	first.Check.Master = view.Cluster().MasterKCV
	for _, m := range append([]*directory.MasterKey{first}, view.MasterKeys()...) {
		info := MasterKeyInfo{Generation: m.Generation, Check: m.Check.Master, BeganAt: m.BeganAt, ActiveAt: m.ActiveAt, RetiredAt: m.RetiredAt}
		info.Needs, info.Versions = needsOf(needs[m.Generation])
		info.Protects, info.Abandoned = view.Protects(m), m.Abandoned()
		if info.Tenant = m.Tenant; m.Tenant != "" {
			if t := view.Tenant(m.Tenant).Record(); t != nil {
				info.TenantName = t.Name
			}
		}
		for _, member := range view.Members() {
			name := memberName(member, member.ID)
			if member.Status != directory.MemberActive {
				if m == first || m.Holder(member.ID) != nil {
					info.Removed = append(info.Removed, name)
				}
				continue
			}
			one := MasterKeyNode{ID: member.ID, Name: name, Holds: m == first || m.Held(member.ID)}
			if member.ID == f.config.NodeID && m.Live() && f.lacksMasterKey(m) { // before the loss is recorded
				one.Holds = false
			}
			if i := slices.IndexFunc(facts, func(n NodeInfo) bool { return n.ID == member.ID }); i >= 0 {
				one.Trouble = facts[i].MasterKeyProblem
			} else if f.config.NodeInfo != nil && !one.Holds && m.RetiredAt == 0 {
				one.Trouble = "the node does not answer: start or mend it, or remove it from the cluster"
			}
			info.Nodes = append(info.Nodes, one)
		}
		out.List = append(out.List, info)
	}
	out.NextStep = out.nextStep()
	return out
}

// nextStep reports the first of: an unfinished rotation or transfer, a lost generation, a failed step, and a removed
// node that may have an active key.
func (k *MasterKeys) nextStep() string {
	for i := range slices.Backward(k.List) {
		if step := k.List[i].nextStep(); step != "" {
			return step
		}
	}
	if _, failures := k.List[0].progress(); len(failures) > 0 { // every generation lists a node's failed steps
		return strings.Join(failures, ". ")
	}
	for i := range k.List { // the cluster's, or the first
		if m := &k.List[i]; m.Protects && len(m.Removed) > 0 {
			return "The token of " + strings.Join(m.Removed, ", ") + ", which was removed, may still have the master key of generation " +
				fmt.Sprint(m.Generation) + ": run '" + rotateCommand(m.TenantName) + " --rotate-keys'."
		}
	}
	return ""
}

// progress returns the names of the nodes that lack the generation, and the failures that nodes report.
func (m *MasterKeyInfo) progress() (waiting, failures []string) {
	for _, n := range m.Nodes {
		if !n.Holds {
			waiting = append(waiting, n.Name)
		}
		if n.Trouble != "" {
			failures = append(failures, n.Name+": "+n.Trouble)
		}
	}
	return waiting, failures
}

func (m *MasterKeyInfo) nextStep() string {
	waiting, failures := m.progress()
	switch pending := m.ActiveAt == 0; {
	case m.RetiredAt != 0:
		return ""
	case pending && len(failures) > 0:
		return "The rotation is stalled. " + strings.Join(failures, ". ") + ". " + stalledAdvice
	case !pending && len(waiting) > 0 && len(waiting) == len(m.Nodes):
		return fmt.Sprintf("No node has the master key of generation %d. ", m.Generation) +
			lostAdvice(m.Generation, m.Protects, m.TenantName)
	case len(waiting) > 0 && len(failures) > 0:
		return "The new master key is not in the token of " + strings.Join(waiting, ", ") + " yet. " + strings.Join(failures, ". ")
	case len(waiting) > 0:
		return "The new master key is on its way to " + strings.Join(waiting, ", ") + ": look again in a moment."
	case pending:
		return "Every node has the new master key; waiting for the leader to activate it."
	}
	return ""
}
