package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// SettingsStatus describes the cluster settings and their effect on each node. It contains no secret.
type SettingsStatus struct {
	Revision  uint64
	Values    clustersettings.Values
	ChangedBy string // a user's name, or "" for initial setup
	ChangedAt int64
	Quotas    []entity.QuotaUsage
	Nodes     []NodeSettings
	// Differences lists the settings that affect clients and differ between the nodes that have a report.
	Differences []clustersettings.Difference
	Request     *PendingSettings // nil unless a change awaits a second approver
}

// NodeSettings describes the settings in effect on one node.
type NodeSettings struct {
	ID, Name  string
	Reachable bool
	// Report is nil if the node is unreachable or runs an older version.
	Report *clustersettings.Report
}

// PendingSettings is a change that awaits a second approver.
type PendingSettings struct {
	ID, RequestedBy        string
	RequestedAt, ExpiresAt int64
	Changes                []clustersettings.FieldChange
	Approvers              []string // names of the operators who can approve it
}

// ClusterSettings returns the cluster settings, and each node's report on them. It does not need the HSM.
func (f *Fleet) ClusterSettings(ctx context.Context, c *usecase.Call) (*SettingsStatus, error) {
	return usecase.Read(f.base, c, rbac.ReadClusterSettings, "", func() (*SettingsStatus, error) {
		s := &SettingsStatus{Nodes: f.nodeSettings(ctx)}
		if err := f.base.RecheckUser(c, rbac.ReadClusterSettings); err != nil { // a silent node outlasts the lease
			return nil, err
		}
		view := f.replica.View()
		record := cmp.Or(view.ClusterSettings(), &entity.ClusterSettings{})
		values, err := clustersettings.Decode(record.Values)
		if err != nil {
			return nil, fault.Wrap(fault.Internal, opSettings, "", err)
		}
		s.Revision, s.Values, s.Differences = record.Revision, values, compareSettings(s.Nodes)
		s.ChangedBy, s.ChangedAt, s.Quotas = userName(view, record.ChangedBy), record.ChangedAt, view.QuotaUsage()
		if request := f.openSettingsRequest(view); request != nil {
			s.Request, err = f.describeRequest(view, request, values)
		}
		return s, err
	})
}

func userName(view usecase.View, id string) string {
	if u := view.User(id); u != nil {
		return u.Name
	}
	return id
}

// settingsMembers lists the active members without reports. A standalone node may have no member record.
func (f *Fleet) settingsMembers() (nodes []NodeSettings) {
	for _, m := range f.replica.View().Members() {
		if m.Status == entity.MemberActive {
			nodes = append(nodes, NodeSettings{ID: m.ID, Name: memberName(m, m.ID)})
		}
	}
	if len(nodes) == 0 {
		nodes = []NodeSettings{{ID: f.config.NodeID, Name: f.config.NodeID}}
		if f.config.Standalone != nil {
			nodes[0].Name = cmp.Or(f.config.Standalone().Name, f.config.NodeID)
		}
	}
	slices.SortStableFunc(nodes, func(a, b NodeSettings) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

// nodeSettings asks the active members for their reports.
func (f *Fleet) nodeSettings(ctx context.Context) []NodeSettings {
	if f.config.NodeInfo == nil {
		return f.settingsMembers()
	}
	return f.withReports(f.config.NodeInfo(ctx))
}

// withReports lists the active members with their reports.
func (f *Fleet) withReports(facts []NodeInfo) []NodeSettings {
	nodes := f.settingsMembers()
	for i := range nodes {
		if j := slices.IndexFunc(facts, func(n NodeInfo) bool { return n.ID == nodes[i].ID }); j >= 0 {
			nodes[i].Reachable, nodes[i].Report = true, facts[j].Settings
		}
	}
	return nodes
}

func compareSettings(nodes []NodeSettings) []clustersettings.Difference {
	reports := map[string]*clustersettings.Report{}
	for _, n := range nodes {
		if reports[n.Name] != nil { // names need not be unique
			n.Name = n.ID
		}
		reports[n.Name] = n.Report
	}
	return clustersettings.Compare(reports)
}

// openSettingsRequest returns the change that awaits a second approver, or nil.
func (f *Fleet) openSettingsRequest(view usecase.View) *entity.SettingsRequest {
	if r := view.SettingsRequest(); r != nil && r.Open(view.User(r.Settings.ChangedBy), f.now().UnixMilli()) {
		return r
	}
	return nil
}

// describeRequest compares a request with the current values, which are given without their secrets.
func (f *Fleet) describeRequest(
	view usecase.View, r *entity.SettingsRequest, current clustersettings.Values,
) (*PendingSettings, error) {
	next, err := clustersettings.Decode(r.Settings.Values)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, opSettings, "", err)
	}
	requester := view.User(r.Settings.ChangedBy)
	p := &PendingSettings{
		ID: r.ID, RequestedBy: requester.Name, RequestedAt: r.Settings.ChangedAt, ExpiresAt: r.ExpiresAt,
		Changes: current.Diff(next), Approvers: f.secondApprovers(view, requester),
	}
	for _, s := range r.Settings.SecretRevisions {
		listed := slices.ContainsFunc(p.Changes, func(c clustersettings.FieldChange) bool { return c.Field == s.Field })
		if s.Revision == r.Settings.Revision && !listed {
			p.Changes = append(p.Changes, clustersettings.FieldChange{
				Field: s.Field, Before: clustersettings.Redacted, After: clustersettings.Redacted,
			})
		}
	}
	return p, nil
}

func (f *Fleet) secondApprovers(view usecase.View, u *entity.User) (names []string) {
	for _, o := range dualControl(view, f.now().UnixMilli()).SecondApprovers(u) {
		names = append(names, o.Name)
	}
	return names
}

// checkSettingsForSwitchover returns an error if the given members would not serve clients as the voters do now. It
// accepts members that are all voters, so that an interrupted switchover can be finished or undone.
func (f *Fleet) checkSettingsForSwitchover(facts []NodeInfo, to []string) error {
	view := f.replica.View()
	if !slices.ContainsFunc(to, func(id string) bool { return isStandby(view, id) }) {
		return nil
	}
	nodes := slices.DeleteFunc(f.withReports(facts), func(n NodeSettings) bool {
		return isStandby(view, n.ID) && !slices.Contains(to, n.ID)
	})
	var problems []string
	for _, d := range compareSettings(nodes) {
		problems = append(problems, "the nodes differ in "+d.String())
	}
	revision := view.ClusterSettings().CurrentRevision()
	for _, n := range nodes {
		switch {
		case revision == 0 || !slices.Contains(to, n.ID):
		case n.Report == nil || n.Report.Revision < revision:
			problems = append(problems, fmt.Sprintf("node %s has not applied revision %d of the cluster settings",
				n.Name, revision))
		case len(n.Report.Rejected) > 0:
			problems = append(problems, "node "+n.Name+" cannot use "+strings.Join(n.Report.Rejected, ", "))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, opSwitchover, "cannot switch over, because clients could fail: "+
		strings.Join(problems, "; ")+". Align the nodes (see 'cryptoserve cluster settings show'), or accept this "+
		"with --ignore-settings")
}
