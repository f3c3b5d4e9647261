package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// This file compares state digests automatically; see DESIGN.md, "Digest comparison".

const (
	// comparePollInterval is how often a node checks for a new mark, or whether it is time to request one.
	comparePollInterval = 250 * time.Millisecond
	// compareInterval is the minimum time between the comparisons that a node requests. compareRetryInterval replaces it
	// after a comparison in which too few voters responded.
	compareInterval      = time.Minute
	compareRetryInterval = 10 * time.Second
	// compareTimeDivisor spaces comparisons so that digests take at most 1/compareTimeDivisor of the elapsed time.
	compareTimeDivisor = 500
)

// DigestStatus is the result of the automatic digest comparisons since the node started.
type DigestStatus struct {
	// DivergedAt is the log index at which this node's digest differed from the majority's, or 0. Such a node has
	// stopped, also across restarts, until Rebuild or Recover.
	DivergedAt uint64
	// Differing names the active members whose state differed from this node's when they last responded.
	Differing []string
	// NoMajority is set if digests differ and none is shared by a majority of the voters. If it is not set, the members
	// in Differing are the ones that have diverged.
	NoMajority bool
	// AgreedAt is the time of the last comparison in which every active member reported the same digest. It is zero if
	// there was none.
	AgreedAt time.Time
}

// comparisons holds what a node has learned from digest comparisons.
type comparisons struct {
	mu         sync.Mutex
	differs    map[string]bool // by member ID; a member that does not respond keeps its entry
	noMajority bool
	agreedAt   time.Time
}

// digestStatus returns the result of the comparisons. A removed member no longer counts as differing.
func (n *Node) digestStatus() DigestStatus {
	c, view := &n.comparisons, n.View()
	c.mu.Lock()
	defer c.mu.Unlock()
	s := DigestStatus{DivergedAt: n.divergedAt.Load(), AgreedAt: c.agreedAt}
	if s.DivergedAt != 0 {
		return s
	}
	for _, m := range view.ActiveMembers() {
		if c.differs[m.ID] {
			s.Differing = append(s.Differing, cmp.Or(m.Name, m.ID))
		}
	}
	s.NoMajority = c.noMajority && len(s.Differing) > 0
	return s
}

// compareLoop compares this node's digest with the other members' at each mark, whichever node requested it. It
// requests a mark itself after startup, after installing a snapshot, and when no mark has arrived for a while.
func (n *Node) compareLoop() {
	var (
		last  *markedView // the mark of the previous comparison; nil to request a mark immediately
		due   time.Time
		loads uint64
	)
	for n.sleep(n.ctx, comparePollInterval) {
		if len(n.servers()) < 2 || n.leader() == "" || n.checkingRollback.Load() {
			continue
		}
		if now := n.fsm.snapshotLoads.Load(); now != loads {
			last, loads = nil, now
		}
		mark := n.fsm.markedViews.latest()
		if last != nil && (mark == nil || mark == last) && time.Now().Before(due) {
			continue
		}
		// Marks that were replayed at startup are not used, because the other members no longer retain them.
		if last == nil || mark == nil || mark == last {
			if mark = n.requestMark(); mark == nil {
				continue
			}
		}
		pause := compareRetryInterval
		if n.compareAt(mark) {
			pause = compareInterval
		}
		last, due = mark, time.Now().Add(max(pause, compareTimeDivisor*mark.took))
	}
}

// requestMark appends a mark and returns this node's state at the newest mark, or nil on failure.
func (n *Node) requestMark() *markedView {
	ctx, cancel := context.WithTimeout(n.ctx, digestTimeout)
	defer cancel()
	if _, err := n.appendMark(ctx); err != nil {
		return nil
	}
	return n.fsm.markedViews.latest()
}

// compareAt collects the members' digests at a mark. It stops this node as soon as a majority of the voters has
// reported the same other digest. It returns false if too few voters responded to tell anything.
func (n *Node) compareAt(mark *markedView) (conclusive bool) {
	loads, voters, members := n.fsm.snapshotLoads.Load(), voterIDs(n.servers()), n.activeIDs()
	own, err := n.fsm.digestAt(mark)
	if err != nil || n.fsm.markedViews.at(mark.index) != mark {
		return false
	}
	type report struct {
		id string
		digestResponse
	}
	// A peer may still be computing its digest.
	ctx, cancel := context.WithTimeout(n.ctx, digestTimeout+2*mark.took)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	reports := make(chan report, len(members))
	for _, id := range members {
		calls.Go(func() {
			r, err := n.digestOf(ctx, id, mark.index)
			if err != nil {
				r = digestResponse{}
			}
			reports <- report{id, r}
		})
	}
	digests, stopped := map[string][32]byte{n.cfg.NodeID: own}, []string(nil)
	for range members {
		switch r := <-reports; {
		case r.DivergedAt != 0:
			stopped = append(stopped, r.id)
		case r.Digest != [32]byte{}: // zero stands for a failure
			digests[r.id] = r.Digest
		}
		// A snapshot has replaced the state that was compared, or a majority now means something else.
		if n.fsm.snapshotLoads.Load() != loads || !slices.Equal(voters, voterIDs(n.servers())) {
			return false
		}
		if digest, ok := majorityDigest(voters, digests); ok && digest != own {
			n.diverge(mark.index)
			return true
		}
	}
	return n.recordComparison(mark.index, voters, members, digests, stopped)
}

// majorityDigest returns the digest that more than half of all voters reported, if there is one.
func majorityDigest(voters []string, digests map[string][32]byte) (digest [32]byte, ok bool) {
	counts := map[[32]byte]int{}
	for _, id := range voters {
		if d, reported := digests[id]; reported {
			if counts[d]++; counts[d] > len(voters)/2 {
				return d, true
			}
		}
	}
	return digest, false
}

// recordComparison stores and logs the result of a comparison that did not stop this node. The "stopped" argument lists
// the members that have already stopped because they diverged. The result is false if the comparison found neither a
// majority nor a difference.
func (n *Node) recordComparison(index uint64, voters, members []string, digests map[string][32]byte, stopped []string) bool {
	differs, differ := map[string]bool{}, false
	for id, digest := range digests {
		differs[id] = digest != digests[n.cfg.NodeID]
		differ = differ || differs[id]
	}
	for _, id := range stopped {
		differs[id] = true
	}
	_, majority := majorityDigest(voters, digests)

	before, c := n.digestStatus(), &n.comparisons
	c.mu.Lock()
	if c.differs == nil {
		c.differs = map[string]bool{}
	}
	maps.Copy(c.differs, differs)
	if majority || differ {
		c.noMajority = !majority
	}
	if majority && !differ && len(members) > 1 && len(digests) == len(members) {
		c.agreedAt = time.Now()
	}
	c.mu.Unlock()

	s := n.digestStatus()
	changed := s.NoMajority != before.NoMajority || !slices.Equal(s.Differing, before.Differing)
	if changed && len(s.Differing) > 0 && n.cfg.Log != nil {
		n.cfg.Log.Error("state digests differ; run 'cryptoserve status'",
			"index", index, "nodes", s.Differing, "majority", !s.NoMajority)
	}
	return majority || differ
}
