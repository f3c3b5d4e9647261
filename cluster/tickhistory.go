package cluster

import (
	"slices"
	"sync"

	"cryptoserve/engine/record/command"
)

// tickHistory records the log indexes of each node's latest lease renewals (ticks). The rollback check needs them even
// after the log has been compacted.
type tickHistory struct {
	mu    sync.Mutex
	since uint64              // all lease renewals after this log index were recorded
	ticks map[string][]uint64 // per node, its latest renewals' log indexes; the key "" is any node
}

// record adds the lease renewals in the applied log entry at index.
func (m *tickHistory) record(index uint64, t command.Tick) {
	if len(t.Refreshes) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ticks == nil {
		m.ticks = map[string][]uint64{}
	}
	nodes := []string{""}
	for _, r := range t.Refreshes {
		if !slices.Contains(nodes, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	for _, node := range nodes {
		l := append(m.ticks[node], index)
		m.ticks[node] = l[max(0, len(l)-maxCountedTicks):]
	}
}

// reset clears the history after a snapshot is installed, because snapshots do not record lease renewals. The since
// argument is the snapshot's last index.
func (m *tickHistory) reset(since uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.since, m.ticks = since, nil
}

// countBetween counts the recorded renewals of node's lease at log indexes in (after, upTo]. It also returns the index
// after which the history is complete.
func (m *tickHistory) countBetween(after, upTo uint64, node string) (count int, since uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, i := range m.ticks[node] {
		if i > after && i <= upTo {
			count++
		}
	}
	return count, m.since
}
