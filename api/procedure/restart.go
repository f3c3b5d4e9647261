package procedure

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"cryptoserve/api/wire"
)

// ErrNotActive is the error of SelectRestart. Its text follows a node's name.
var ErrNotActive = errors.New("is not an active node")

// Target is a node to restart.
type Target struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Process string `json:"-"` // ID of the process to replace
}

// Restart is a rolling restart. A node counts as restarted when its process ID differs from the one that it had at the
// start, so a lost response neither skips a node nor restarts it twice.
type Restart struct {
	Targets []Target
	Skipped []string // names of the unreachable standbys that are left out
	Current string   // ID of the node that has acknowledged its restart, or ""
}

// SelectRestart returns the restart of the nodes with the given IDs, or of every node if there are none. Until each of
// them has reported its process, it returns only the reason to wait.
func SelectRestart(s *wire.Cluster, ids []string) (r Restart, blocker string, _ error) {
	members, all := Members(s), len(ids) == 0
	if all {
		ids = slices.Collect(maps.Keys(members))
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		switch m := members[id]; {
		case m == nil:
			return Restart{}, "", fmt.Errorf("%q %w", id, ErrNotActive)
		case m.Process != nil:
			r.Targets = append(r.Targets, Target{ID: id, Name: nameOf(m), Process: m.Process.ID})
		case all && m.Standby:
			r.Skipped = append(r.Skipped, nameOf(m))
		default:
			return Restart{}, unreachable(s, m), nil
		}
	}
	return r, "", nil
}

// Progress returns a step for each target. At most one is Ready, and none while another is Waiting.
func (r *Restart) Progress(s *wire.Cluster) (p Rollout) {
	members, next := Members(s), -1
	for i, t := range r.Targets {
		step := Step{ID: t.ID, Name: t.Name, State: Waiting}
		switch m := members[t.ID]; {
		case m == nil:
			step.Detail = t.Name + " is no longer a member"
		case m.Process == nil || !m.Now.Reachable:
			step.Detail = unreachable(s, m)
		case m.Process.ID == t.Process && t.ID == r.Current:
			step.Detail = t.Name + " has not stopped yet"
		case m.Process.ID == t.Process:
			step.State = Pending
			if next < 0 || restartOrder(m, s.Leader) < restartOrder(members[r.Targets[next].ID], s.Leader) {
				next = i
			}
		case !m.Now.Healthy:
			step.Detail = t.Name + " is unhealthy: " + m.Now.Reason
		case !m.Standby && (!m.Process.Ready || !m.Now.Voter):
			step.Detail = t.Name + " does not serve yet"
		default:
			step.State = Done
		}
		if step.State == Waiting {
			p.Blocker = step.Detail
		}
		p.Steps = append(p.Steps, step)
	}
	if next >= 0 && p.Blocker == "" {
		p.Steps[next].State = Ready
	}
	return p
}

// restartOrder ranks standbys first and the leader last. An unhealthy voter precedes the healthy ones, which the
// cluster may be unable to spare until then.
func restartOrder(m *wire.ClusterMember, leader string) int {
	return slices.Index([]bool{m.Standby, !m.Now.Healthy, m.ID != leader, true}, true)
}

// maxRestartGap is the longest pause between two restarts that count as one rolling restart.
const maxRestartGap = time.Hour

// LatestRestarts returns when each node of the latest rolling restart was restarted, by node ID. It takes the audit
// records of successful restarts, newest first. A restart has two records if another node requested it.
func LatestRestarts(records []wire.AuditRecord) map[string]string {
	restarted := map[string]string{}
	for i := range records {
		r, later := &records[i], &records[max(i-1, 0)]
		repeated := restarted[r.Resource] != "" && r.Resource != later.Resource
		if repeated || parseTime(later.Time).Sub(parseTime(r.Time)) > maxRestartGap {
			break
		}
		restarted[r.Resource] = r.Time
	}
	return restarted
}

// MissedRestart reports whether the result of LatestRestarts omits a member that had joined before it began.
func MissedRestart(m *wire.ClusterMember, restarted map[string]string) bool {
	for id, at := range restarted {
		if id == m.ID || parseTime(m.JoinedAt).After(parseTime(at)) {
			return false
		}
	}
	return len(restarted) > 0
}

// parseTime returns the zero time if the API omitted the time.
func parseTime(stamp string) time.Time {
	at, _ := time.Parse(time.RFC3339, stamp)
	return at
}
