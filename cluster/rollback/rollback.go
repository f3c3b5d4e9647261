package rollback

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// slack is how many ticks one log may have beyond another one whose node was there until both ended: half a second of them. A node that
// is there is named in two ticks out of five.
const slack = 5

// Place is that of an entry in the log. The zero value comes before all.
type Place struct{ Term, Index uint64 }

// Before compares places as Raft does when it compares logs.
func (p Place) Before(q Place) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

// Answer is how the log of another voter compares with that of the node that asks.
type Answer struct {
	Term uint64 // in which the other node is
	End  Place  // of its log
	// Missed is how many ticks the other log has beyond the end of this one that name this node.
	Missed int
	// Lacks is how many ticks this log has beyond the end of the other one.
	Lacks int
	// Gap is how many entries between both logs neither node has any more, since a snapshot stands for them: nobody can tell who was there.
	Gap int
}

// vouches reports whether the two logs fit together within slack: then this node has promised nothing that the other one does not know.
func (a Answer) vouches() bool { return a.Missed+a.Gap <= slack && a.Lacks+a.Gap <= slack }

// Guard says what a node may do in elections. Goroutines may share it. The zero value allows everything.
type Guard struct {
	limits atomic.Pointer[limits]
	// Set by Trust.
	trusted, acceptLoss atomic.Bool
}

// limits hold from the start of a node on.
type limits struct {
	waits  bool   // it takes part in nothing
	quorum bool   // a quorum of voters responded, this node included
	term   uint64 // it may have voted in any up to here
	best   Place  // it may have stored what is before
	reason string // why it has no vote until its log reaches best
}

// Start has the node take no part in anything until Decide has found how it stands.
func (g *Guard) Start() {
	g.limits.Store(&limits{waits: true, reason: "this node has just started and asks the others whether its records are the newest that it had"})
}

// Release has the node take part in everything.
func (g *Guard) Release() { g.limits.Store(nil) }

// Trust lets Decide accept any quorum of voters, even if their logs are too far apart to rule out a rollback. A
// detected rollback still blocks the node unless acceptLoss is set. The limits on voting stay, so the newest log wins.
func (g *Guard) Trust(acceptLoss bool) {
	g.acceptLoss.CompareAndSwap(false, acceptLoss)
	g.trusted.Store(true)
}

// Decide judges by the answers of other voters, and returns whether they were enough. Voters are all of them, this node too, and PutBack
// says that the node knows it already. Forgot tells that the records of this node were put back to an older copy.
//
// Either a majority, this node included, has logs that fit together; or so many others answer that one of them was part of every
// majority that this node ever was in, which is all others of three.
func (g *Guard) Decide(self string, voters []string, answers map[string]Answer, putBack bool) (decided, forgot bool) {
	l := &limits{}
	var silent []string
	var newest string // the voter whose log ends at l.best
	vouch, forgot := 1, putBack
	for _, id := range voters {
		a, ok := answers[id]
		switch {
		case id == self:
			continue
		case !ok:
			silent = append(silent, id)
			continue
		case a.vouches():
			vouch++
		}
		forgot = forgot || a.Missed > slack
		l.term = max(l.term, a.Term)
		if l.best.Before(a.End) {
			l.best, newest = a.End, id
		}
	}
	l.reason = "this node has just started and cannot vote until it has caught up with " + newest
	if forgot {
		l.reason = "the records of this node were put back to an older copy: it catches up, and has no vote before"
	}
	majority := len(voters)/2 + 1
	decided = len(silent) < majority-1 || !forgot && vouch >= majority
	l.quorum = len(voters)-len(silent) >= majority
	decided = decided || l.quorum && g.trusted.Load() && (!forgot || g.acceptLoss.Load())
	if !decided {
		slices.Sort(silent)
		what := "it is not sure that the records of this node are the newest that it had"
		if forgot {
			what = "the records of this node were put back to an older copy"
		}
		l.waits = true
		l.reason = fmt.Sprintf("%s, and the nodes that answer cannot tell what is missing: start %s",
			what, strings.Join(silent, " or "))
	}
	g.limits.Store(l)
	return decided, forgot
}

// Waits reports whether the node may do nothing yet.
func (g *Guard) Waits() bool {
	l := g.limits.Load()
	return l != nil && l.waits
}

// Blocked reports whether the node waits although a quorum of voters responded.
func (g *Guard) Blocked() bool {
	l := g.limits.Load()
	return l != nil && l.waits && l.quorum
}

// Reason tells why the node whose log ends at a place has no vote; empty when it has one.
func (g *Guard) Reason(end Place) string {
	if l := g.limits.Load(); l != nil && (l.waits || end.Before(l.best)) {
		return l.reason
	}
	return ""
}

// Follows returns the term in which this node must be at least to take entries from a leader of a term, 0 when it may take them.
func (g *Guard) Follows(term uint64) (behind uint64) {
	if l := g.limits.Load(); l != nil && term < l.term {
		return l.term
	}
	return 0
}

// Elects reports whether a candidate, or this node itself, may be elected with this node's vote: in a term in which it cannot have
// voted, and with a log that has everything that it can have stored. Else newest is the term that the candidate must leave behind.
func (g *Guard) Elects(term uint64, candidate, own Place) (ok bool, newest uint64) {
	l := g.limits.Load()
	switch {
	case l == nil:
		return true, 0
	case l.waits, own.Before(l.best) && candidate.Before(l.best):
		return false, l.term
	default:
		return term > l.term, l.term
	}
}
