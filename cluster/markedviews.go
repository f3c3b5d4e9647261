package cluster

import (
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"cryptoserve/cluster/state"
)

// maxMarkedViews is the number of states retained for digest comparisons. It is greater than one so that comparisons
// can run concurrently.
const maxMarkedViews = 8

// markedViews retains the state as of each recent mark, a log entry that requests a digest comparison (command.Tick
// with Mark set). All nodes can then be compared at the same log index, however busy the log is.
type markedViews struct {
	mu    sync.Mutex
	views []*markedView
}

// markedView is the state at one mark. Its digest is computed at most once, however many peers ask for it.
type markedView struct {
	index uint64

	once   sync.Once
	view   *state.View // released once the digest is known
	digest [32]byte
	took   time.Duration // time spent computing the digest
	err    error
}

func (m *markedViews) add(v *state.View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.views) == maxMarkedViews {
		m.views = slices.Delete(m.views, 0, 1)
	}
	m.views = append(m.views, &markedView{index: v.Applied(), view: v})
}

// clear releases the retained states. A retained state can hold open an old snapshot file that still contains destroyed
// keys.
func (m *markedViews) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.views = nil
}

// at returns the retained state at index, or nil.
func (m *markedViews) at(index uint64) *markedView {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.views {
		if v.index == index {
			return v
		}
	}
	return nil
}

// latest returns the newest retained state, or nil.
func (m *markedViews) latest() *markedView {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.views) == 0 {
		return nil
	}
	return m.views[len(m.views)-1]
}

// digestAt returns the result of state.View.Digest for a retained state. Unlike that method, it reports unreadable
// imported keys as an error and aborts when the node is closed.
func (f *fsm) digestAt(m *markedView) ([32]byte, error) {
	m.once.Do(func() {
		began, h := time.Now(), sha256.New()
		m.err = m.view.EncodeItems(func(encoded []byte) error {
			h.Write(encoded)
			return f.checkOpen()
		})
		m.view, m.digest, m.took = nil, [32]byte(h.Sum(nil)), time.Since(began)
		f.digestTime.Store(int64(m.took))
	})
	if m.err != nil {
		return [32]byte{}, m.err
	}
	return m.digest, nil
}
