package evidence

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// Omission describes the changes in a node's log that only the point's index excludes. Neither an index nor a record
// names its history, and an export may lack the recovery that began one, so every omission must be reported.
type Omission struct {
	Count       int
	First, Last time.Time
}

func (o *Omission) add(at time.Time) {
	if o.Count == 0 || at.Before(o.First) {
		o.First = at
	}
	if at.After(o.Last) {
		o.Last = at
	}
	o.Count++
}

// beginsHistory reports whether a record is that of a setup, site restore, promotion or forced new cluster.
func beginsHistory(r *wire.AuditRecord) bool {
	action := rbac.Action(r.Action)
	return r.Result == audit.Success.String() && (action == rbac.CreateCluster || action == rbac.ForceNewCluster)
}

// recoveries returns the records that begin a history other than the first, in time order.
func (l *ChangeLog) recoveries() (found []*wire.AuditRecord) {
	nodes := slices.Collect(maps.Values(l.nodes))
	for _, n := range nodes {
		older := func(other *nodeChanges) bool { return other.First.Before(n.First) }
		for _, r := range n.newHistory {
			if r.Action == string(rbac.ForceNewCluster) || slices.ContainsFunc(nodes, older) {
				found = append(found, r)
			}
		}
	}
	slices.SortFunc(found, compareRecords)
	return found
}

// DescribeOmissions returns lines that report what the point's index omitted, and why it may not apply to every log.
// Call it after Finish.
func (l *ChangeLog) DescribeOmissions() string {
	var lines []string
	for _, node := range slices.Sorted(maps.Keys(l.nodes)) {
		if o := l.nodes[node].Omitted; o.Count > 0 {
			lines = append(lines, fmt.Sprintf(
				"%s: --after-index omitted %d, from %s to %s; to list them, use only --after %[3]s\n",
				printable(node), o.Count, formatTime(o.First), formatTime(o.Last)))
		}
	}
	recoveries := l.recoveries()
	if len(lines) > 0 && len(recoveries) > 0 {
		lines = append(lines, "warning: the source holds several histories, and an index is valid in only one. "+
			"Changes omitted from the others may be lost writes; list them with --after. New histories began at:\n")
		for _, r := range recoveries {
			lines = append(lines, fmt.Sprintf("    %s  %s on %s\n", formatTime(timeOf(r)), r.Action, printable(r.Node)))
		}
	}
	return strings.Join(lines, "")
}
