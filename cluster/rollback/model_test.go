package rollback

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"cryptoserve/tools/dev/testenv"
)

// model is a step-by-step model of a Raft cluster of three or five nodes that stores a few values. Between steps, a
// node may stop, start, freeze, be partitioned or be rolled back to any earlier copy of its disk.
type model struct {
	rng     *rand.Rand
	guarded bool
	nodes   []*modelNode
	now     int64
	next    int // value to write
	history []porcupine.Operation

	rollbacks, noticed, blind int
}

// disk is a node's persistent state.
type disk struct {
	term  uint64
	voted int // the vote in this term, or -1
	log   []record
}

type record struct {
	term  uint64
	names uint // for a tick, the set of nodes present
	key   int  // for a write, the key, starting at 1
	value int
}

type modelNode struct {
	disk
	id         int
	copies     []disk
	down, cut  bool
	frozen     int64 // frozen until this step
	leads      bool
	guard      Guard
	rolledBack bool
}

const modelKeys = 2

func newModel(seed uint64, guarded bool) *model {
	m := &model{rng: rand.New(rand.NewPCG(seed, 5)), guarded: guarded}
	for i := range 3 + 2*m.rng.IntN(2) {
		m.nodes = append(m.nodes, &modelNode{id: i, disk: disk{voted: -1}})
	}
	return m
}

func (d disk) clone() disk { d.log = slices.Clone(d.log); return d }

func (d disk) end() Position {
	if len(d.log) == 0 {
		return Position{}
	}
	return Position{d.log[len(d.log)-1].term, uint64(len(d.log))}
}

func (m *model) up(n *modelNode) bool { return !n.down && n.frozen <= m.now }

func (m *model) reach(a, b *modelNode) bool {
	return m.up(a) && m.up(b) && (a == b || !a.cut && !b.cut)
}

// run advances the model by the given number of 50 ms steps.
func (m *model) run(steps int) {
	for range steps {
		m.now++
		for _, n := range m.nodes {
			if m.up(n) && n.guard.Reason(n.end()) != "" {
				m.runRollbackCheck(n)
			}
		}
		for _, i := range m.rng.Perm(len(m.nodes)) {
			if n := m.nodes[i]; n.leads && m.up(n) {
				m.lead(n)
			}
		}
		if m.rng.IntN(4) == 0 {
			m.campaign(m.nodes[m.rng.IntN(len(m.nodes))])
		}
		if m.rng.IntN(12) == 0 {
			m.fault(m.nodes[m.rng.IntN(len(m.nodes))])
		}
	}
}

// runRollbackCheck models Node.runRollbackCheck in package cluster, which runs after startup.
func (m *model) runRollbackCheck(n *modelNode) {
	voters, comparisons := []string{}, map[string]Comparison{}
	for _, o := range m.nodes {
		voters = append(voters, fmt.Sprint(o.id))
		if o != n && m.reach(n, o) {
			comparisons[fmt.Sprint(o.id)] = compare(n, o)
		}
	}
	decided, rolledBack := n.guard.Decide(fmt.Sprint(n.id), voters, comparisons, n.rolledBack)
	if decided && rolledBack && !n.rolledBack {
		m.noticed++
	}
	n.rolledBack = rolledBack
}

func compare(n, o *modelNode) Comparison {
	a := Comparison{Term: o.term, End: o.end()}
	for _, r := range o.log[min(len(n.log), len(o.log)):] {
		if r.names&(1<<n.id) != 0 {
			a.Missed++
		}
	}
	for _, r := range n.log[min(len(n.log), len(o.log)):] {
		if r.names != 0 {
			a.Lacks++
		}
	}
	return a
}

// campaign runs an election, preceded by a pre-vote that keeps terms from growing.
func (m *model) campaign(n *modelNode) {
	if !m.up(n) || n.leads {
		return
	}
	heard := 0
	for _, o := range m.nodes {
		if o.leads && m.reach(n, o) && o.term >= n.term {
			return // a leader is reachable
		}
	}
	term := n.term + 1
	for _, o := range m.nodes {
		if !m.reach(n, o) {
			continue
		}
		if ok, newest := o.guard.MayElect(term, n.end(), o.end()); !ok {
			if newest > n.term {
				n.term, n.voted = newest, -1
			}
			continue
		}
		if o.term < term && !n.end().Before(o.end()) {
			heard++
		} else if o.term > n.term {
			n.term, n.voted = o.term, -1
		}
	}
	if heard <= len(m.nodes)/2 || n.term+1 != term {
		return
	}
	for _, o := range m.nodes {
		if ok, _ := o.guard.MayElect(term, n.end(), o.end()); ok && m.reach(n, o) && o.term < term && !n.end().Before(o.end()) {
			o.term, o.voted, o.leads = term, n.id, false
		}
	}
	n.leads = true
}

// lead makes the leader either write a value, or append a tick and then read a value.
func (m *model) lead(n *modelNode) {
	key := 1 + m.rng.IntN(modelKeys)
	if m.rng.IntN(4) == 0 {
		m.next++
		m.write(n, key, m.next)
		return
	}
	m.read(n, key)
}

func (m *model) write(n *modelNode, key, value int) {
	n.log = append(n.log, record{term: n.term, key: key, value: value})
	end := int64(math.MaxInt64) // outcome unknown
	if m.replicate(n) {
		end = m.now*10 + 5
	}
	m.operation(key, value, true, m.now*10, end)
}

func (m *model) read(n *modelNode, key int) {
	tick := record{term: n.term}
	for _, o := range m.nodes {
		if m.reach(n, o) && o.guard.Reason(o.end()) == "" {
			tick.names |= 1 << o.id
		}
	}
	n.log = append(n.log, tick)
	if !m.replicate(n) {
		return
	}
	value := 0
	for _, r := range n.log {
		if r.key == key {
			value = r.value
		}
	}
	m.operation(key, value, false, m.now*10, m.now*10+5)
}

// replicate replicates the leader's log and reports whether all of it is committed.
func (m *model) replicate(n *modelNode) bool {
	stored := 0
	for _, o := range m.nodes {
		switch {
		case o == n:
			stored++
		case !m.reach(n, o):
		case o.guard.Waiting():
		case o.term > n.term || o.guard.RequiredTerm(n.term) > n.term:
			n.leads = false
			n.term, n.voted = max(o.term, o.guard.RequiredTerm(n.term)), -1
			return false
		default:
			if o.term < n.term {
				o.term, o.voted = n.term, -1
			}
			o.leads = false
			o.log = slices.Clone(n.log)
			stored++
		}
	}
	if stored <= len(m.nodes)/2 {
		n.leads = false
		return false
	}
	return true
}

func (m *model) fault(n *modelNode) {
	switch m.rng.IntN(8) {
	case 0, 1:
		n.down, n.leads = true, false
	case 2, 3, 4:
		for _, o := range m.nodes {
			if o.down && m.rng.IntN(2) == 0 {
				m.start(o)
			}
			o.cut = false
		}
	case 5:
		n.frozen = m.now + int64(m.rng.IntN(60))
	case 6:
		n.cut = true
	case 7:
		m.restore(n)
	}
	if m.rng.IntN(2) == 0 {
		n.copies = append(n.copies, n.clone())
	}
}

func (m *model) start(n *modelNode) {
	n.down, n.leads, n.rolledBack = false, false, false
	if m.guarded {
		n.guard.Start()
	}
}

// restore rolls a node back to a copy of its disk. Only one node is rolled back at a time, so a majority always has the
// committed entries. Rollbacks that are undetectable by the nodes that lack the lost entries are counted and skipped;
// DESIGN.md describes them.
func (m *model) restore(n *modelNode) {
	for _, o := range m.nodes {
		if o.rolledBack || o.guard.Reason(o.end()) != "" {
			return
		}
	}
	if len(n.copies) == 0 {
		return
	}
	old := &modelNode{id: n.id, disk: n.copies[m.rng.IntN(len(n.copies))].clone()}
	for _, o := range m.nodes {
		if o != n && o.end().Before(n.end()) && compare(old, o).consistent() {
			m.blind++
			return
		}
	}
	n.disk = old.disk
	m.rollbacks++
	m.start(n)
}

type access struct {
	key    int
	writes bool
	value  int
}

func (m *model) operation(key, value int, writes bool, call, end int64) {
	m.history = append(m.history, porcupine.Operation{
		ClientId: len(m.history), Input: access{key, writes, value}, Output: value, Call: call, Return: end,
	})
}

// registers is the porcupine model: each key holds the value last written to it.
var registers = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		parts := map[int][]porcupine.Operation{}
		for _, o := range all {
			key := o.Input.(access).key
			parts[key] = append(parts[key], o)
		}
		return slices.Collect(maps.Values(parts))
	},
	Init: func() any { return 0 },
	Step: func(state, in, out any) (bool, any) {
		if in.(access).writes {
			return true, out
		}
		return state == out, state
	},
}

func (m *model) checkLinearizable() porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(registers, m.history, time.Minute)
}

// TestModel checks that no acknowledged write is lost when nodes are rolled back while others stop, freeze or are
// partitioned.
func TestModel(t *testing.T) {
	testenv.HeavyUnderRace(t)
	seeds := 250
	if testenv.Short(t) {
		seeds = 25
	}
	var rollbacks, noticed, blind, operations int
	for seed := range uint64(seeds) {
		m := newModel(seed, true)
		m.run(600)
		if result := m.checkLinearizable(); result != porcupine.Ok {
			t.Fatalf("seed %d: %v", seed, result)
		}
		rollbacks, noticed, blind, operations = rollbacks+m.rollbacks, noticed+m.noticed, blind+m.blind, operations+len(m.history)
	}
	t.Logf("%d seeds: %d times put back, %d of them noticed as such, %d copies left out, %d operations: nothing lost", seeds, rollbacks, noticed, blind, operations)
	if rollbacks < seeds/2 || noticed < rollbacks/10 || operations < 100*seeds {
		t.Error("the model does too little to show anything")
	}
}

// TestModelWithoutTheGuard checks that the model loses writes when the guard is disabled.
func TestModelWithoutTheGuard(t *testing.T) {
	for seed := range uint64(1500) {
		m := newModel(seed, false)
		m.run(600)
		if m.checkLinearizable() == porcupine.Illegal {
			t.Logf("found with seed %d", seed)
			return
		}
	}
	t.Fatal("nothing was lost without the guard")
}

// rollbackScenario reproduces two failures seen on real nodes. Node 2 is down while nodes 0 and 1 commit writes. Node 1
// is then rolled back, and out makes node 0 unavailable before node 2 returns.
func rollbackScenario(guarded bool, out func(*modelNode)) *model {
	m := newModel(0, guarded)
	m.nodes, m.next = m.nodes[:3], 100
	one, two, three := m.nodes[0], m.nodes[1], m.nodes[2]
	ticks := func() {
		for range 3 * maxTickLag {
			m.now++
			m.read(one, 1)
		}
	}
	m.campaign(one)
	m.write(one, 1, 1)
	ticks()
	three.down = true
	ticks()
	older := two.clone()
	m.write(one, 1, 2) // stands for a key rotation or a revocation
	ticks()
	two.disk = older
	m.start(two)
	out(one)
	m.start(three)
	for range 200 {
		m.now++
		for _, n := range m.nodes {
			if m.up(n) && n.guard.Reason(n.end()) != "" {
				m.runRollbackCheck(n)
			}
			if m.up(n) && n.leads {
				m.read(n, 1)
			}
			m.campaign(n)
		}
	}
	return m
}

func TestRollbackScenarios(t *testing.T) {
	for name, out := range map[string]func(*modelNode){
		"an acknowledged key version is gone":         func(n *modelNode) { n.down, n.leads = true, false },
		"a disabled application goes on to be served": func(n *modelNode) { n.frozen = math.MaxInt64 },
	} {
		t.Run(name, func(t *testing.T) {
			if result := rollbackScenario(false, out).checkLinearizable(); result != porcupine.Illegal {
				t.Errorf("without the guard the checker says %v", result)
			}
			m := rollbackScenario(true, out)
			if result := m.checkLinearizable(); result != porcupine.Ok {
				t.Errorf("with the guard the checker says %v", result)
			}
			if why := m.nodes[1].guard.Reason(m.nodes[1].end()); !m.nodes[1].guard.Waiting() || why == "" {
				t.Errorf("the node that forgot goes on: %q", why)
			}
		})
	}
}
