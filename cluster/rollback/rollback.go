package rollback

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// maxTickLag is the number of ticks by which the logs of two nodes that stopped together may differ. A tick is the log
// entry that renews leases. The leader appends one every 100 ms, and each healthy node's lease is renewed in two of
// every five ticks.
const maxTickLag = 5

// Position is the term and index of a log entry. The zero value precedes every entry.
type Position struct{ Term, Index uint64 }

// Before reports whether a log that ends at p is less up to date, in Raft's sense, than one that ends at q.
func (p Position) Before(q Position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

// Comparison describes another voter's log relative to this node's.
type Comparison struct {
	Term uint64   // the other node's current term
	End  Position // last entry of its log
	// Missed counts the ticks (lease renewal entries) in the other node's log that renew this node's lease and come
	// after the end of this node's log. A high count shows that this node kept running after its last stored entry,
	// which indicates a rollback.
	Missed int
	// Lacks is the number of lease renewal entries (ticks) in this node's log after the end of the other node's log.
	Lacks int
	// Gap is the number of entries between the two log ends that were compacted and cannot be inspected.
	Gap int
}

// consistent reports whether the two logs end within maxTickLag lease renewal entries of each other, as they do when
// both nodes stopped together. Compacted entries cannot be inspected, so each of them counts as a renewal.
func (a Comparison) consistent() bool {
	return a.Missed+a.Gap <= maxTickLag && a.Lacks+a.Gap <= maxTickLag
}

// Guard restricts a node's participation in Raft after a start, until a rollback of its disk is ruled out or repaired.
// It is safe for concurrent use. The zero value allows everything.
type Guard struct {
	// Removed, if not nil, reports whether a voter was removed from the cluster. It affects only Reason and Advice.
	Removed func(id string) bool

	restrictions atomic.Pointer[restrictions]
	// Set by Trust.
	trusted, acceptLoss atomic.Bool
}

// restrictions are the limits in force since the node started.
type restrictions struct {
	waiting bool     // the node does not participate in Raft at all
	quorum  bool     // a quorum of voters responded, this node included
	term    uint64   // the node may have voted in any term up to this one
	best    Position // the node may have acknowledged entries up to here
	reason  string   // why the node cannot vote until its log reaches best
}

// Start suspends all participation in Raft until Decide allows it.
func (g *Guard) Start() {
	g.restrictions.Store(&restrictions{waiting: true, reason: "this node has just started and is comparing its " +
		"log with the other voters to rule out a rollback"})
}

// Release lifts all restrictions.
func (g *Guard) Release() { g.restrictions.Store(nil) }

// Trust lets Decide accept any quorum of voters, even if their logs are too far apart to rule out a rollback. A
// detected rollback still blocks the node unless acceptLoss is set. The voting rules of MayElect still apply, so only a
// node with the newest log can be elected.
func (g *Guard) Trust(acceptLoss bool) {
	g.acceptLoss.CompareAndSwap(false, acceptLoss)
	g.trusted.Store(true)
}

// Decide updates this node's restrictions by comparing its log with those of the other voters. The list of voters
// includes this node, and knownRollback is true if a rollback was already detected. The first result reports whether
// the comparisons were conclusive. The second reports whether a rollback is now known.
//
// The comparisons are conclusive if a quorum that includes this node has consistent logs. They are also conclusive if
// enough peers responded to intersect every quorum that this node was ever part of. In a three-node cluster, that means
// both peers.
func (g *Guard) Decide(self string, voters []string, comparisons map[string]Comparison, knownRollback bool) (decided, rolledBack bool) {
	l := &restrictions{}
	var unreachable []string
	var newest string // the voter whose log ends at l.best
	consistentCount, rolledBack := 1, knownRollback
	for _, id := range voters {
		a, ok := comparisons[id]
		switch {
		case id == self:
			continue
		case !ok:
			unreachable = append(unreachable, id)
			continue
		case a.consistent():
			consistentCount++
		}
		rolledBack = rolledBack || a.Missed > maxTickLag
		l.term = max(l.term, a.Term)
		if l.best.Before(a.End) {
			l.best, newest = a.End, id
		}
	}
	l.reason = "this node has just started and cannot vote until it has caught up with " + newest
	if rolledBack {
		l.reason = "this node was rolled back to an older copy and cannot vote until it has caught up"
	}
	majority := len(voters)/2 + 1
	decided = len(unreachable) < majority-1 || !rolledBack && consistentCount >= majority
	l.quorum = len(voters)-len(unreachable) >= majority
	decided = decided || l.quorum && g.trusted.Load() && (!rolledBack || g.acceptLoss.Load())
	if !decided {
		what := "this node cannot rule out that it was rolled back"
		if rolledBack {
			what = "this node was rolled back to an older copy"
		}
		l.waiting = true
		l.reason = fmt.Sprintf("%s, and the reachable nodes cannot determine which writes are missing: %s",
			what, g.Advice(unreachable, l.quorum))
	}
	g.restrictions.Store(l)
	return decided, rolledBack
}

// Advice tells the operator how to end the wait for the unreachable voters. It never suggests starting a removed node.
func (g *Guard) Advice(unreachable []string, quorum bool) string {
	startable := slices.Sorted(slices.Values(unreachable))
	if g.Removed != nil {
		startable = slices.DeleteFunc(startable, g.Removed)
	}

	switch {
	case len(startable) > 0:
		return "start " + strings.Join(startable, " or ")
	case quorum:
		return "the unreachable voters were removed; see runbooks/quorum-blocked.md"
	default:
		return "the unreachable voters were removed; see runbooks/quorum-loss.md"
	}
}

// Waiting reports whether the node is still excluded from Raft.
func (g *Guard) Waiting() bool {
	l := g.restrictions.Load()
	return l != nil && l.waiting
}

// Blocked reports whether the node is still excluded from Raft even though a quorum of voters has responded.
func (g *Guard) Blocked() bool {
	l := g.restrictions.Load()
	return l != nil && l.waiting && l.quorum
}

// Reason returns why this node cannot vote, given the position of its last log entry. It returns "" if the node can
// vote.
func (g *Guard) Reason(end Position) string {
	if l := g.restrictions.Load(); l != nil && (l.waiting || end.Before(l.best)) {
		return l.reason
	}
	return ""
}

// RequiredTerm checks a leader's term against the highest term that peers reported at startup. If the leader's term is
// lower, it returns that highest term, and the leader must be rejected. Otherwise it returns 0.
func (g *Guard) RequiredTerm(term uint64) (behind uint64) {
	if l := g.restrictions.Load(); l != nil && term < l.term {
		return l.term
	}
	return 0
}

// MayElect reports whether this node may vote for a candidate, which may be the node itself. Two conditions must hold.
// First, the election's term must be higher than any term in which the node may have voted before it started. Second,
// the candidate's log or the node's own must contain every entry that the node may have acknowledged. The second result
// is the term that a candidate must exceed.
func (g *Guard) MayElect(term uint64, candidate, own Position) (ok bool, newest uint64) {
	l := g.restrictions.Load()
	switch {
	case l == nil:
		return true, 0
	case l.waiting, own.Before(l.best) && candidate.Before(l.best):
		return false, l.term
	default:
		return term > l.term, l.term
	}
}
