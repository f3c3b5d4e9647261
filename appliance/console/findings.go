package console

import (
	"cmp"
	"slices"

	"cryptoserve/api/wire"
)

// allFindings returns the findings of the cluster and its nodes, most urgent first. In a cluster of several nodes, each
// node's findings start with its name.
func allFindings(o *wire.Overview) []wire.Reason {
	if o.Health == nil {
		return o.Reasons
	}
	list := slices.Clone(o.Health.Findings)
	for _, n := range o.Health.Nodes {
		for _, r := range n.Findings {
			if len(o.Health.Nodes) > 1 {
				r.Detail = "Node " + n.Name + ": " + r.Detail
			}
			list = append(list, r)
		}
	}
	urgency := func(r wire.Reason) int { return slices.Index([]string{"page", "ticket", "notice"}, r.Urgency) }
	slices.SortStableFunc(list, func(a, b wire.Reason) int { return cmp.Compare(urgency(a), urgency(b)) })
	return list
}

// findingsSections lists findings, followed by the accepted ones of the report, which may be nil.
func findingsSections(v *request, findings []wire.Reason, report *wire.HealthReport) []section {
	t := &table{Columns: []string{"Severity", "Finding", ""}, Compact: true}
	for _, r := range findings {
		buttons := v.remedies(r.Code)
		if report != nil && slices.Contains(report.Acceptable, r.Code) {
			buttons = append(buttons, v.buttons(r.Code, "accept-finding")...)
		}
		buttons = append(buttons, findingHelp(r.Code))
		t.Rows = append(t.Rows, []cell{
			severityCell(r.Urgency), {Text: sentence(r.Detail), Note: sentence(r.NextStep)}, {Buttons: buttons},
		})
	}
	if report != nil {
		for _, f := range report.Accepted {
			t.Rows = append(t.Rows, []cell{stateCell("accepted"), text(f.Detail), {Buttons: []link{findingHelp(f.Code)}}})
		}
	}
	if len(t.Rows) == 0 {
		return nil
	}
	return []section{{Title: "Warnings", Table: t}}
}

// nodeHealth returns a member's entry in the health report, or an empty entry if it has none.
func nodeHealth(c *wire.Cluster, id string) wire.NodeHealth {
	if c.Health != nil {
		for _, n := range c.Health.Nodes {
			if n.ID == id {
				return n
			}
		}
	}
	return wire.NodeHealth{}
}

// memberHealth combines a member's Raft status with its entry in the health report.
func memberHealth(c *wire.Cluster, m *wire.ClusterMember) cell {
	switch n := nodeHealth(c, m.ID); {
	case n.State == wire.StateSealed:
		return stateCell(n.State)
	case !m.Now.Healthy && !m.Now.Reachable:
		return stateCell("unreachable")
	case !m.Now.Healthy:
		return stateCell("unhealthy")
	case n.State == wire.HealthUnknown:
		return stateCell(n.State)
	case slices.ContainsFunc(n.Findings, func(r wire.Reason) bool { return r.Urgency != "notice" }):
		return cell{Text: "needs attention", State: "warn"}
	default:
		return stateCell("healthy")
	}
}
