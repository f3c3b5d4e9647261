package evidence

import (
	"maps"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// clusterHistory is what the verified records of an archive say about the clusters that wrote it.
type clusterHistory struct {
	horizon time.Time

	named     map[string]bool      // the members that records before the horizon name
	joinNodes map[string]string    // the node of each join request
	joined    map[string]bool      // the join requests that a node tried to complete before the horizon
	removed   map[string]time.Time // by node
	forced    []time.Time          // when a node forced a new cluster or was promoted

	// fingerprintsSince is the latest audit.Attestation.FingerprintsSince that a heartbeat states, by cluster. The record of
	// a finalization cannot replace it, because it does not show a later disk rollback.
	fingerprintsSince map[string]time.Time
}

func newClusterHistory(horizon time.Time) clusterHistory {
	return clusterHistory{
		horizon: horizon, named: map[string]bool{}, joinNodes: map[string]string{}, joined: map[string]bool{},
		removed: map[string]time.Time{}, fingerprintsSince: map[string]time.Time{},
	}
}

func (h *clusterHistory) add(cluster string, line *audit.Line, text []byte, at time.Time) error {
	if !tookEffect(line) {
		return nil
	}

	switch string(line.Action) {
	case string(rbac.HeartbeatAudit):
		h.addHeartbeat(cluster, line, text, at)
	case string(rbac.CompleteJoin):
		// The node may have become a member even if this one stopped before it recorded the outcome.
		if at.Before(h.horizon) {
			h.joined[string(line.Resource)] = true
		}
	case string(rbac.RemoveMember):
		if string(line.Result) == audit.Success.String() {
			h.removed[string(line.Resource)] = at
			h.name(string(line.Resource), at)
		}
	case string(rbac.ForceNewCluster):
		h.forced = append(h.forced, at)
	}

	if !line.HasChanges || !audit.ConcernsAppliance(string(line.Action)) {
		return nil
	}

	record, err := decodeRecord(text)
	if err != nil {
		return err
	}
	for _, c := range record.Changes {
		switch {
		case c.Object == "node" && c.Field == "status":
			h.name(c.ID, at)
		case c.Object == "join" && c.Field == "node" && c.New != "":
			h.joinNodes[c.ID] = c.New
		}
	}
	return nil
}

func (h *clusterHistory) addHeartbeat(cluster string, line *audit.Line, text []byte, at time.Time) {
	// A disk rollback is discovered after the records that it erased, so this counts beyond the horizon too.
	if since, found := line.FingerprintsSince(); found {
		h.fingerprintsSince[cluster] = latest(h.fingerprintsSince[cluster], since)
	}

	_, members := audit.ParseHeartbeat(text)
	for _, node := range members {
		h.name(node, at)
	}
}

func (h *clusterHistory) name(node string, at time.Time) {
	if at.Before(h.horizon) {
		h.named[node] = true
	}
}

// members returns the nodes that the records name as members before the horizon. It may repeat them.
func (h *clusterHistory) members() []string {
	nodes := slices.Collect(maps.Keys(h.named))
	for join := range h.joined {
		if node := h.joinNodes[join]; node != "" {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// forcedBetween reports whether a new cluster was forced between two times, which can lose writes.
func (h *clusterHistory) forcedBetween(from, to time.Time) bool {
	return slices.ContainsFunc(h.forced, func(at time.Time) bool { return at.After(from) && at.Before(to) })
}
