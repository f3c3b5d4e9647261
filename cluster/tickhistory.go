package cluster

import (
	"slices"
	"sync"

	"cryptoserve/engine/record/command"
)

// tickHistory records which nodes the latest ticks named. The log says it too, until a snapshot takes its place.
type tickHistory struct {
	mu    sync.Mutex
	since uint64              // every tick behind this entry was noted
	ticks map[string][]uint64 // the newest maxCountedTicks entries that name a node, under "" those that name any
}

// record is told of each tick that is applied.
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

// reset forgets everything: a snapshot, which does not say who was there, stands for what is up to an entry.
func (m *tickHistory) reset(since uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.since, m.ticks = since, nil
}

// countBetween counts the ticks behind one entry and up to another that name a node, of those behind since.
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
