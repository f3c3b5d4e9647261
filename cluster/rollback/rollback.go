package rollback

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// maxTickLag is how many ticks one log may have beyond another one whose node was there until both ended: half a second of them. A node that
// is there is named in two ticks out of five.
const maxTickLag = 5

// Position is the term and index of a log entry. The zero value comes before all.
type Position struct{ Term, Index uint64 }

// Before compares places as Raft does when it compares logs.
func (p Position) Before(q Position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

// Comparison is how the log of another voter compares with that of the node that asks.
type Comparison struct {
	Term uint64   // in which the other node is
	End  Position // of its log
	// Missed is how many ticks the other log has beyond the end of this one that name this node.
	Missed int
	// Lacks is how many ticks this log has beyond the end of the other one.
	Lacks int
	// Gap is how many entries between both logs neither node has any more, since a snapshot stands for them: nobody can tell who was there.
	Gap int
}

// consistent reports whether the two logs fit together within slack: then this node has promised nothing that the other one does not know.
func (a Comparison) consistent() bool {
	return a.Missed+a.Gap <= maxTickLag && a.Lacks+a.Gap <= maxTickLag
}

// Guard says what a node may do in elections. Goroutines may share it. The zero value allows everything.
type Guard struct {
	restrictions atomic.Pointer[restrictions]
	// Set by Trust.
	trusted, acceptLoss atomic.Bool
}

// restrictions hold from the start of a node on.
type restrictions struct {
	waiting bool     // it takes part in nothing
	quorum  bool     // a quorum of voters responded, this node included
	term    uint64   // it may have voted in any up to here
	best    Position // it may have stored what is before
	reason  string   // why it has no vote until its log reaches best
}

// Start has the node take no part in anything until Decide has found how it stands.
func (g *Guard) Start() {
	g.restrictions.Store(&restrictions{waiting: true, reason: "this node has just started and asks the others whether its records are the newest that it had"})
}

// Release has the node take part in everything.
func (g *Guard) Release() { g.restrictions.Store(nil) }

// Trust lets Decide accept any quorum of voters, even if their logs are too far apart to rule out a rollback. A
// detected rollback still blocks the node unless acceptLoss is set. The limits on voting stay, so the newest log wins.
func (g *Guard) Trust(acceptLoss bool) {
	g.acceptLoss.CompareAndSwap(false, acceptLoss)
	g.trusted.Store(true)
}

// Decide judges by the answers of other voters, and returns whether they were enough. Voters are all of them, this node too, and knownRollback
// says that the node knows it already. rolledBack tells that the records of this node were put back to an older copy.
//
// Either a majority, this node included, has logs that fit together; or so many others answer that one of them was part of every
// majority that this node ever was in, which is all others of three.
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
		l.reason = "the records of this node were put back to an older copy: it catches up, and has no vote before"
	}
	majority := len(voters)/2 + 1
	decided = len(unreachable) < majority-1 || !rolledBack && consistentCount >= majority
	l.quorum = len(voters)-len(unreachable) >= majority
	decided = decided || l.quorum && g.trusted.Load() && (!rolledBack || g.acceptLoss.Load())
	if !decided {
		slices.Sort(unreachable)
		what := "it is not sure that the records of this node are the newest that it had"
		if rolledBack {
			what = "the records of this node were put back to an older copy"
		}
		l.waiting = true
		l.reason = fmt.Sprintf("%s, and the nodes that answer cannot tell what is missing: start %s",
			what, strings.Join(unreachable, " or "))
	}
	g.restrictions.Store(l)
	return decided, rolledBack
}

// Waiting reports whether the node may do nothing yet.
func (g *Guard) Waiting() bool {
	l := g.restrictions.Load()
	return l != nil && l.waiting
}

// Blocked reports whether the node waits although a quorum of voters responded.
func (g *Guard) Blocked() bool {
	l := g.restrictions.Load()
	return l != nil && l.waiting && l.quorum
}

// Reason tells why the node whose log ends at a place has no vote; empty when it has one.
func (g *Guard) Reason(end Position) string {
	if l := g.restrictions.Load(); l != nil && (l.waiting || end.Before(l.best)) {
		return l.reason
	}
	return ""
}

// RequiredTerm returns the term in which this node must be at least to take entries from a leader of a term, 0 when it may take them.
func (g *Guard) RequiredTerm(term uint64) (behind uint64) {
	if l := g.restrictions.Load(); l != nil && term < l.term {
		return l.term
	}
	return 0
}

// MayElect reports whether a candidate, or this node itself, may be elected with this node's vote: in a term in which it cannot have
// voted, and with a log that has everything that it can have stored. Else newest is the term that the candidate must leave behind.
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
