package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// Reasons converts findings for a response.
func Reasons(list []Finding) []wire.Reason {
	reasons := make([]wire.Reason, 0, len(list))
	for i := range list {
		f := &list[i]
		reasons = append(reasons, wire.Reason{
			Code: f.Code, Detail: f.Detail, NextStep: f.NextStep, Urgency: string(f.Urgency()),
		})
	}
	return reasons
}

// Sealed returns the entry of a node that is sealed.
func Sealed() wire.NodeHealth {
	return inferred(wire.StateSealed, Finding{
		"sealed", "The node is sealed and serves no requests.", "Run 'cryptoserve unseal' on the node's host.",
	})
}

// Unreachable returns the entry of a node that did not respond.
func Unreachable() wire.NodeHealth {
	return inferred(wire.HealthUnknown, Finding{
		"node-unreachable", "The node did not respond, so its findings are unknown.",
		"Check its host, service, network and clock. If the node is permanently lost, follow runbooks/failed-node.md.",
	})
}

func inferred(state string, f Finding) wire.NodeHealth {
	return wire.NodeHealth{State: state, Findings: Reasons([]Finding{f})}
}

// Report combines the findings of all nodes. It lists a cluster-wide finding once, in the words of the first node that
// has it, so nodes must start with the reporting node. healthyDetail is as for Summary.
func Report(nodes []wire.NodeHealth, accepted []entity.AcceptedFinding, healthyDetail string) wire.HealthReport {
	report := wire.HealthReport{Findings: []wire.Reason{}}
	var all []wire.Reason // for the summary
	var unknown []string
	source := map[string]int{} // the index of the node that supplies each cluster-wide code
	for i, n := range nodes {
		own := []wire.Reason{}
		for _, r := range n.Findings {
			kind := KindOf(r.Code)
			if _, seen := source[r.Code]; !seen {
				source[r.Code] = i
			}
			switch {
			case kind.Scope == Node:
				own = append(own, r)
				if len(nodes) > 1 {
					r.Detail = n.Name + ": " + r.Detail
				}
				all = append(all, r)
			case source[r.Code] != i:
			case IsAccepted(accepted, r.Code, r.Detail):
				report.Accepted = append(report.Accepted, wire.AcceptedFinding{Code: r.Code, Detail: r.Detail})
			default:
				report.Findings = append(report.Findings, r)
				if kind.Acceptable {
					report.Acceptable = append(report.Acceptable, r.Code)
				}
			}
		}
		if n.State == wire.HealthUnknown {
			unknown = append(unknown, n.Name)
		}
		n.Findings = own
		report.Nodes = append(report.Nodes, n)
	}
	slices.SortFunc(report.Nodes, func(a, b wire.NodeHealth) int { return strings.Compare(a.Name, b.Name) })
	slices.SortStableFunc(report.Findings, compareReasons)
	all = append(all, report.Findings...)
	slices.SortStableFunc(all, compareReasons)
	report.Status, report.Summary = wire.HealthHealthy, summarize(all, healthyDetail)
	switch {
	case len(all) > 0 && all[0].Urgency != string(Notice):
		report.Status = wire.HealthProblems
	case len(unknown) > 0:
		report.Status = wire.HealthUnknown
		report.Summary = "The health of " + strings.Join(unknown, ", ") + " is unknown. No other node has a problem."
	}
	return report
}

// compareReasons orders like Sort, but uses the reported urgency, because a newer node may report an unknown code.
func compareReasons(a, b wire.Reason) int {
	urgency := func(r wire.Reason) int { return slices.Index(urgencyOrder, Urgency(r.Urgency)) }
	return cmp.Or(cmp.Compare(urgency(a), urgency(b)), cmp.Compare(rank(a.Code), rank(b.Code)))
}

// Summary returns a short status text for findings that are sorted by urgency. It describes the most urgent finding, or
// reports the node as healthy if all findings are only notices.
func Summary(list []Finding, healthyDetail string) string {
	return summarize(Reasons(list), healthyDetail)
}

func summarize(list []wire.Reason, healthyDetail string) string {
	serious := 0
	for _, r := range list {
		if r.Urgency != string(Notice) {
			serious++
		}
	}
	switch {
	case serious > 1:
		return fmt.Sprintf("%s This is the most urgent of %d problems.", list[0].Detail, serious)
	case serious == 1:
		return list[0].Detail
	case len(list) > 0:
		return fmt.Sprintf("Healthy. %s Notices: %d.", healthyDetail, len(list))
	default:
		return "Healthy. " + healthyDetail
	}
}
