package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/rollback"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

const (
	// recallEvery is the pause before a node that waits asks again, recallLimit bounds the wait for the answers.
	recallEvery = 100 * time.Millisecond
	recallLimit = time.Second
	// recallAgain is after how long a node that catches up asks again: what it waits for may have been taken back.
	recallAgain = 5 * time.Second
	// recallTicks is how many ticks are counted: more than package rollback asks for.
	recallTicks = 8
)

// recallCall asks another voter how its log compares with that of the node that asks, which ends at a place.
type recallCall struct {
	Term    uint64 `cbor:"1,keyasint"`
	Index   uint64 `cbor:"2,keyasint"`
	Address string `cbor:"3,keyasint,omitempty"` // of the node that asks
}

type recallReply struct {
	Now    uint64   `cbor:"1,keyasint"` // the term in which the node is
	Term   uint64   `cbor:"2,keyasint"` // of the end of its log
	Index  uint64   `cbor:"3,keyasint"`
	Missed int      `cbor:"4,keyasint"` // ticks behind the place of the call that name the node that asks
	Voters []string `cbor:"5,keyasint"` // as the node knows them
	Gap    int      `cbor:"7,keyasint"` // entries behind the place of the call of which the node cannot tell
	// Members are the active ones: the node that asks may have been away while they came or moved.
	Members []directory.Member `cbor:"8,keyasint,omitempty"`
}

// recall keeps this node out of elections until it is sure that it remembers what it promised: DESIGN.md, "A node that forgot".
func (n *Node) recall() {
	defer n.recalling.Store(false)
	putBack := n.storage.PutBack()
	var voters []string
	var newest rollback.Place // where the log ends that voters are from: others may have come and gone while this node was away
	for {
		if end := n.end(); voters == nil || newest.Before(end) {
			voters, newest = votersOf(n.servers()), end
		}
		if len(voters) == 0 || putBack && len(voters) == 1 { // it joins, or is back at when it was alone
			voters = n.seeds()
		}
		if !slices.Contains(voters, n.cfg.NodeID) || len(voters) == 1 {
			n.guard.Release()
			return
		}
		asked := voters
		answers, older := n.askVoters(asked, func(r recallReply) {
			if end := (rollback.Place{Term: r.Term, Index: r.Index}); newest.Before(end) && len(r.Voters) > 0 {
				voters, newest = r.Voters, end
				n.learn(r.Members)
			}
		})
		if older { // a program that does not know the question: the guard begins when the cluster is upgraded
			n.guard.Release()
			return
		}
		if slices.Equal(asked, voters) {
			n.reviewQuorum(voters, answers)
			if _, putBack = n.guard.Decide(n.cfg.NodeID, voters, answers, putBack); putBack && !n.putBack.Swap(true) {
				n.cfg.raftLog().Error("the records of this node were put back to an older copy: it has no vote until it has caught up")
			}
		}
		if n.recalled() {
			return
		}
	}
}

// learn takes over which members another node knows.
func (n *Node) learn(members []directory.Member) {
	n.told.Store(&members)
	if n.cfg.Learn != nil {
		n.cfg.Learn(members)
	}
}

// recalled waits until this node has caught up, and reports false when the others have to be asked again. No tick names it meanwhile:
// those that do show what it forgot.
func (n *Node) recalled() bool {
	for end := time.Now().Add(recallAgain); n.guard.Reason(n.end()) != ""; {
		if !n.sleep(n.ctx, recallEvery) {
			return true
		}
		if n.guard.Waits() || time.Now().After(end) {
			return false
		}
	}
	return true
}

// voteless tells why this node takes part in no election yet, with the names of the nodes that it needs where they are known.
func (n *Node) voteless() string {
	if !n.recalling.Load() {
		return ""
	}
	return n.withNames(n.guard.Reason(n.end()))
}

// withNames adds the name of each known member to its ID in a text.
func (n *Node) withNames(text string) string {
	names := map[string]string{} // there may be no state yet, here or where the members were learned
	for _, m := range n.cfg.Seeds {
		names[m.ID] = m.Name
	}
	if told := n.told.Load(); told != nil {
		for _, m := range *told {
			names[m.ID] = m.Name
		}
	}
	for id, name := range names {
		if name != "" {
			text = strings.ReplaceAll(text, id, name+" ("+id+")")
		}
	}
	return text
}

func votersOf(servers []raft.Server) []string {
	voters := []string{}
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.ID))
		}
	}
	slices.Sort(voters)
	return voters
}

// seeds are the members that this node was told of and that were not removed, and itself.
func (n *Node) seeds() []string {
	ids, view := []string{n.cfg.NodeID}, n.View()
	for _, m := range n.cfg.Seeds {
		if r := view.Member(m.ID); m.ID != n.cfg.NodeID && (r == nil || r.Status != directory.MemberRemoved) {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// askVoters asks all other voters at once. older is set when one has a program that does not know the question.
func (n *Node) askVoters(voters []string, each func(recallReply)) (answers map[string]rollback.Answer, older bool) {
	ctx, cancel := context.WithTimeout(n.ctx, recallLimit)
	defer cancel()
	answers = map[string]rollback.Answer{}
	end, err := n.storage.End()
	if err != nil {
		return answers, false
	}
	var mu sync.Mutex
	var wait sync.WaitGroup
	for _, id := range voters {
		if id == n.cfg.NodeID {
			continue
		}
		wait.Go(func() {
			var r recallReply
			err := n.call(ctx, id, methodRecall, recallCall{end.Term, end.Index, n.cfg.Address}, &r)
			lacks, gap := 0, 0
			if err == nil {
				lacks, gap = n.ticksAfter(ctx, r.Index, "")
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				older = older || unknownMethod(err, methodRecall)
				return
			}
			each(r)
			answers[id] = rollback.Answer{
				Term: r.Now, End: rollback.Place{Term: r.Term, Index: r.Index}, Missed: r.Missed, Lacks: lacks, Gap: r.Gap + gap,
			}
		})
	}
	wait.Wait()
	return answers, older
}

func (n *Node) serveRecall(ctx context.Context, from string, c recallCall) (recallReply, error) {
	n.hearMove(from, c.Address)
	end, err := n.storage.End()
	if err != nil {
		return recallReply{}, err
	}
	missed, gap := n.ticksAfter(ctx, c.Index, from)
	r := recallReply{
		Now: n.raft.CurrentTerm(), Term: end.Term, Index: end.Index, Missed: missed, Voters: votersOf(n.servers()), Gap: gap,
	}
	for _, m := range n.View().ActiveMembers() {
		r.Members = append(r.Members, *m)
	}
	return r, nil
}

// end returns where this node's log ends, the zero place while it cannot be read.
func (n *Node) end() rollback.Place {
	end, err := n.storage.End()
	if err != nil {
		return rollback.Place{}
	}
	return end
}

// ticksAfter counts the ticks behind an entry that name a node, or any, up to recallTicks. gap is how many entries behind it this node
// cannot tell of: a snapshot stands for them, and they were applied before this node started.
func (n *Node) ticksAfter(ctx context.Context, index uint64, node string) (count, gap int) {
	end, applied := n.end().Index, n.View().Applied()
	count, since := n.fsm.named.between(index, applied, node)
	logs := n.storage.Logs()
	first, err := logs.FirstIndex()
	if err != nil {
		return count, recallTicks
	}
	last, err := logs.LastIndex()
	if err != nil {
		return count, recallTicks
	}
	if index < since {
		if first == 0 || last < since { // what the log has ends before the snapshot
			first = since + 1
		}
		gap = beyond(min(first-1, since), index)
		more, whole := n.ticksIn(ctx, max(index+1, first), since, node)
		if count += more; !whole {
			return count, recallTicks
		}
	}
	more, whole := n.ticksIn(ctx, max(index, applied, first-min(first, 1))+1, last, node)
	if count += more; !whole {
		return count, recallTicks
	}
	return min(count, recallTicks), gap + beyond(end, max(index, applied, last))
}

// ticksIn counts the ticks in a part of the log that name a node, or any, up to recallTicks. whole is false when not all could be read.
func (n *Node) ticksIn(ctx context.Context, from, to uint64, node string) (count int, whole bool) {
	for i := from; i <= to && count < recallTicks; i++ {
		var l raft.Log
		if ctx.Err() != nil || n.storage.Logs().GetLog(i, &l) != nil {
			return count, false
		}
		if l.Type != raft.LogCommand {
			continue
		}
		encoded, err := n.fsm.keys.OpenCommand(l.Data)
		if err != nil {
			return count, false
		}
		if c, err := command.Decode(encoded); err == nil {
			if t, ok := c.(command.Tick); ok && slices.ContainsFunc(t.Refreshes, func(r command.Refresh) bool { return cmp.Or(node, r.Node) == r.Node }) {
				count++
			}
		}
	}
	return count, true
}

// beyond returns how many entries there are behind one up to another, up to recallTicks, and 0 when that comes first.
func beyond(last, index uint64) int { return int(min(last-min(last, index), recallTicks)) }
