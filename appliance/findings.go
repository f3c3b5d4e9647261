package appliance

import (
	"fmt"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/finding"
	"cryptoserve/engine/audit"
)

// findings returns what needs a person, the worst first: the reasons of a state of the node, and what is wrong with the cluster and the
// disk.
func (n *node) findings(state *wire.State) []finding.Finding {
	var list []finding.Finding
	for _, r := range state.Reasons {
		list = append(list, finding.Finding{Code: r.Code, Detail: r.Detail, NextStep: r.NextStep})
	}
	// A blocked quorum is running. The state names its fix, which is not to start nodes or to force a new cluster.
	if seen := n.seen.Load(); seen != nil && n.cluster.Status().Blocked == nil {
		list = append(list, finding.OfCluster(seen)...)
	}
	if installed := n.upgrades.known.Load(); installed != nil {
		list = append(list, finding.OfProgram(Version, *installed)...)
	}
	if free, _, err := audit.Space(n.cfg.DataDir); err == nil {
		list = append(list, finding.OfDisk(uint64(max(free, 0)))...)
	}
	list = append(list, n.backupFindings()...)
	finding.Sort(list)
	return list
}

// health is the state with all findings as its reasons, and one sentence about them.
func (n *node) health() wire.State {
	n.engine.RefreshBackupStatus()
	state := n.state()
	list := n.findings(&state)
	state.Reasons = make([]wire.Reason, 0, len(list))
	for i := range list {
		f := &list[i]
		state.Reasons = append(state.Reasons, wire.Reason{Code: f.Code, Detail: f.Detail, NextStep: f.NextStep, Urgency: string(f.Urgency())})
	}
	state.Summary = finding.Summary(list, n.wellInWords())
	return state
}

// wellInWords says what there is while nothing is wrong.
func (n *node) wellInWords() string {
	words := "This node serves, and there is no other."
	if seen := n.seen.Load(); seen != nil && seen.Quorum.Voters > 1 {
		words = fmt.Sprintf("%d nodes serve, %d may fail.", seen.Quorum.Healthy, max(seen.Quorum.Spare(), 0))
	}
	backups := n.engine.BackupStatus()
	if !backups.Checked {
		return words + " This node has not checked the latest backup."
	}
	made, rehearsed := n.backupTimes(backups)
	if made.IsZero() {
		return words + " There is no backup."
	}
	words += " Last backup " + minute(made)
	if rehearsed.IsZero() {
		return words + ", none rehearsed."
	}
	return words + ", rehearsed " + minute(rehearsed) + "."
}

func minute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
