package fence

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// keys is the number of keys that simulated clients use and revoke.
const keys = 4

// world is a simulated cluster: an event loop, a network and a Raft-like replicated log. All randomness comes from rng,
// so a seed determines the run.
type world struct {
	rng    *rand.Rand
	rule   rule
	now    int64 // true simulated time, in nanoseconds
	events []event
	serial uint64

	nodes   []*simNode
	cut     map[[2]int]bool // failed one-way links, as {from, to}
	voters  uint
	learner uint // non-voters that receive the log
	removed uint

	log       []entry // committed; entry i has index i+1
	queue     []entry // appended by the leader but not yet committed
	queued    bool    // a commit of queue is scheduled
	leader    int     // -1 when there is none
	quiet     int64   // election deadline after quorum loss; 0 with a quorum
	truncated uint64  // entries up to this index exist only in snapshots

	history history
	// reported holds, for each key, the index of the latest mutation that has returned.
	reported [keys]uint64
	uses     int // reads served under a lease
	stale    int // reads that missed a mutation that had already returned
	refused  int
	waits    int // mutations that returned
	slow     int // mutations that waited for a lease to expire
	installs int
}

type event struct {
	at     int64
	serial uint64
	run    func()
}

// entry is one command in the log.
type entry struct {
	kind  kind
	ticks []Refresh
	key   int
	on    bool
	node  int
	done  func(index uint64) // notifies the proposer over the network
}

type kind int

const (
	tick kind = iota + 1
	set
	add
	promote
	remove
	finalize
)

// state is a node's replicated state. It is a value type, so a copy serves as a snapshot.
type state struct {
	index     uint64
	on        [keys]bool
	version   [keys]uint64
	known     uint // all current and former members
	removed   uint
	finalized bool // ticks grant the long lease
}

func (s *state) apply(index uint64, e entry) {
	s.index = index
	switch e.kind {
	case set:
		s.on[e.key], s.version[e.key] = e.on, index
	case add:
		s.known |= 1 << e.node
	case remove:
		s.removed |= 1 << e.node
	case finalize:
		s.finalized = true
	case tick, promote:
	}
}

// newWorld returns a cluster of three to five nodes, some of which may join later.
func newWorld(seed uint64, r rule) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0xfe2ce)), rule: r, now: int64(time.Hour), cut: map[[2]int]bool{}}
	n := 3 + w.rng.IntN(3)
	members := n - w.rng.IntN(2)
	if w.rng.IntN(4) == 0 {
		members = 1
	}
	first := state{known: 1<<members - 1}
	for k := range first.on {
		first.on[k] = true
	}
	w.voters = first.known
	for i := range n {
		w.nodes = append(w.nodes, newSimNode(w, i, first))
	}
	if members == 1 {
		w.nodes[0].f.SetSolo(true)
	}
	return w
}

// run simulates clients and faults for the duration d.
func (w *world) run(d time.Duration) {
	end := w.now + int64(d)
	w.every(50*time.Millisecond, w.elect)
	w.every(40*time.Millisecond, w.heartbeat)
	w.every(300*time.Millisecond, w.fault)
	w.every(25*time.Millisecond, func() { w.pick().use(w.rng.IntN(keys)) })
	w.every(450*time.Millisecond, func() { w.pick().mutate(w.rng.IntN(keys), w.rng.IntN(2) == 0) })
	if w.rule.upgrade {
		w.every(d/3, w.finalize)
	}
	for len(w.events) > 0 && w.events[0].at <= end {
		e := w.pop()
		w.now = max(w.now, e.at)
		e.run()
	}
}

func (w *world) pick() *simNode { return w.nodes[w.rng.IntN(len(w.nodes))] }

// between returns a random duration in [a, b).
func (w *world) between(a, b time.Duration) int64 { return int64(a) + w.rng.Int64N(int64(b-a)) }

// step returns the delay between two steps of a goroutine. It is occasionally long, to simulate descheduling.
func (w *world) step() int64 {
	switch p := w.rng.IntN(1000); {
	case p < 4:
		return w.between(100*time.Millisecond, 3*time.Second)
	case p < 30:
		return w.between(time.Millisecond, 50*time.Millisecond)
	default:
		return w.between(time.Microsecond, 200*time.Microsecond)
	}
}

// every calls run repeatedly at random intervals with the given mean.
func (w *world) every(mean time.Duration, run func()) {
	var again func()
	again = func() {
		run()
		w.at(w.now+w.between(mean/2, mean*3/2), again)
	}
	w.at(w.now+w.between(0, mean), again)
}

// send delivers a message unless the network loses it.
func (w *world) send(from, to int, receive func()) {
	if from == to {
		w.nodes[to].do(w.step(), receive)
		return
	}
	if w.cut[[2]int{from, to}] {
		return
	}
	delay := w.between(50*time.Microsecond, 500*time.Microsecond)
	if w.rng.IntN(100) == 0 {
		delay = w.between(time.Millisecond, 300*time.Millisecond)
	}
	life := w.nodes[to].life
	w.at(w.now+delay, func() {
		// Messages are dropped if the receiver has restarted.
		if !w.cut[[2]int{from, to}] && w.nodes[to].life == life {
			w.nodes[to].do(0, receive)
		}
	})
}

// reaches reports whether a and b can currently communicate in both directions.
func (w *world) reaches(a, b int) bool {
	x, y := w.nodes[a], w.nodes[b]
	return x.runs() && y.runs() && !w.cut[[2]int{a, b}] && !w.cut[[2]int{b, a}]
}

// majority reports whether the node can currently reach a quorum.
func (w *world) majority(of int) bool {
	voters, heard := 0, 0
	for i := range w.nodes {
		if w.voters&(1<<i) == 0 {
			continue
		}
		voters++
		if w.reaches(of, i) && (i == of || !w.nodes[i].stuck()) {
			heard++
		}
	}
	return heard > voters/2
}

// elect chooses a new leader some time after the leader loses quorum, and occasionally at random. A prefix of the old
// leader's uncommitted entries survives.
func (w *world) elect() {
	if w.leader >= 0 && w.voters&(1<<w.leader) != 0 && w.majority(w.leader) {
		w.quiet = 0
		if w.rng.IntN(60) != 0 {
			return
		}
	} else if w.quiet == 0 {
		w.quiet = w.now + w.between(200*time.Millisecond, 600*time.Millisecond)
		return
	} else if w.now < w.quiet {
		return
	}
	var able []int
	for i := range w.nodes {
		if w.voters&(1<<i) != 0 && w.majority(i) {
			able = append(able, i)
		}
	}
	if len(able) == 0 {
		return
	}
	w.leader, w.quiet = able[w.rng.IntN(len(able))], 0
	w.queue = w.queue[:w.rng.IntN(len(w.queue)+1)]
	w.queued = false
	leader := w.nodes[w.leader]
	leader.believes = w.leader
	leader.do(w.step(), func() { w.commit(leader.i) })
}

// propose appends an entry if the node is the leader, and drops it otherwise.
func (w *world) propose(at int, e entry) {
	if at != w.leader || !w.nodes[at].runs() {
		return
	}
	w.queue = append(w.queue, e)
	if !w.queued {
		w.queued = true
		w.nodes[at].do(w.between(200*time.Microsecond, 2*time.Millisecond), func() { w.commit(at) })
	}
}

// commit commits the queued entries if the node is still the leader and has a quorum.
func (w *world) commit(leader int) {
	if leader != w.leader {
		return
	}
	if !w.majority(leader) {
		w.nodes[leader].do(w.between(5*time.Millisecond, 20*time.Millisecond), func() { w.commit(leader) })
		return
	}
	w.queued = false
	for _, e := range w.queue {
		w.log = append(w.log, e)
		bit := uint(1) << e.node
		switch e.kind {
		case add:
			w.learner |= bit
		case promote:
			w.learner, w.voters = w.learner&^bit, w.voters|bit
		case remove:
			w.learner, w.voters, w.removed = w.learner&^bit, w.voters&^bit, w.removed|bit
		case tick, set, finalize:
		}
		if index := uint64(len(w.log)); e.done != nil {
			e.done(index)
		}
	}
	w.queue = nil
	w.nodes[leader].learn(leader, uint64(len(w.log)))
	w.heartbeat()
}

// heartbeat sends the leader's identity and commit index to every member.
func (w *world) heartbeat() {
	if w.leader < 0 || !w.nodes[w.leader].runs() {
		return
	}
	leader, committed := w.leader, uint64(len(w.log))
	for i := range w.nodes {
		if i != leader && (w.voters|w.learner)&(1<<i) != 0 {
			w.send(leader, i, func() { w.nodes[i].learn(leader, committed) })
		}
	}
}

// fault injects a random fault, heals the network or changes the membership.
func (w *world) fault() {
	n := w.pick()
	switch w.rng.IntN(14) {
	case 0, 1, 2: // partition one node inbound, outbound or both
		way := w.rng.IntN(3)
		for i := range w.nodes {
			if i == n.i {
				continue
			}
			if way != 0 {
				w.cut[[2]int{n.i, i}] = true
			}
			if way != 1 {
				w.cut[[2]int{i, n.i}] = true
			}
		}
	case 3: // cut one link
		w.cut[[2]int{n.i, w.pick().i}] = true
	case 4, 5, 6:
		clear(w.cut)
	case 7:
		n.pausedUntil = w.now + w.between(100*time.Millisecond, 3600*time.Millisecond)
	case 8:
		n.restart()
	case 9:
		n.stuckUntil = w.now + w.between(100*time.Millisecond, 4*time.Second)
	case 10:
		n.disk = n.state
	case 11:
		w.truncated = uint64(len(w.log) - w.rng.IntN(len(w.log)+1)/4)
	case 12:
		w.grow()
	case 13:
		w.shrink()
	}
}

// grow adds a node that has never been a member, or promotes a non-voter.
func (w *world) grow() {
	if w.leader < 0 || !w.nodes[w.leader].runs() {
		return
	}
	leader := w.nodes[w.leader]
	for i := range w.nodes {
		switch bit := uint(1) << i; {
		case w.learner&bit != 0:
			w.propose(leader.i, entry{kind: promote, node: i})
			return
		case (w.voters|w.removed)&bit == 0:
			if !w.rule.alone {
				leader.f.SetSolo(false) // must precede the Raft membership change
			}
			w.propose(leader.i, entry{kind: add, node: i})
			return
		}
	}
}

// shrink removes a follower, provided that at least two voters remain.
func (w *world) shrink() {
	var others []int
	for i := range w.nodes {
		if w.voters&(1<<i) != 0 && i != w.leader {
			others = append(others, i)
		}
	}
	if len(others) >= 2 && w.leader >= 0 {
		w.propose(w.leader, entry{kind: remove, node: others[w.rng.IntN(len(others))]})
	}
}

// at schedules run for time t.
func (w *world) at(t int64, run func()) {
	w.serial++
	e := event{t, w.serial, run}
	w.events = append(w.events, e)
	i := len(w.events) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !e.before(w.events[up]) {
			break
		}
		w.events[i] = w.events[up]
		i = up
	}
	w.events[i] = e
}

func (w *world) pop() event {
	first := w.events[0]
	last := len(w.events) - 1
	e := w.events[last]
	w.events[last] = event{}
	w.events = w.events[:last]
	for i := 0; last > 0; {
		down := 2*i + 1
		if down+1 < last && w.events[down+1].before(w.events[down]) {
			down++
		}
		if down >= last || !w.events[down].before(e) {
			w.events[i] = e
			break
		}
		w.events[i] = w.events[down]
		i = down
	}
	return first
}

func (e event) before(o event) bool { return e.at < o.at || e.at == o.at && e.serial < o.serial }

// rule selects a part of the protocol to break. The zero value follows the protocol.
type rule struct {
	name string
	from uint64 // first seed to try, for rare failures
	// upgrade breaks nothing. The cluster switches to the long lease, and stopping nodes release theirs.
	upgrade bool

	lastContact      bool // leases run from the last contact with the leader
	noWait           bool // mutations return when committed
	noLease          bool // reads do not check the lease
	skipRemoved      bool // removed nodes are not waited for
	fromApply        bool // a lease counts from when its tick is applied
	clockBeforeState bool
	cachedClock      bool // the clock is sampled only every 10 ms
	stateBeforeLease bool
	grantEarly       bool // a tick's lease counts before the state is published
	reportEarly      bool // a node reports an entry before the state is published
	forgetRestored   bool // snapshot installs are not reported to the fence
	forgetStart      bool // a restarted node assumes that its peers' leases have expired
	keepNonces       bool // nonces survive a restart
	alone            bool // a node stays in solo mode when others join
	longEarly        bool // one node takes the long lease before the cluster is finalized
	shortSnapshot    bool // the ticks in a snapshot are assumed to have granted short leases
	releaseAll       bool // a release also cancels later leases
	drift            float64
}

// clockRate returns a random clock rate that deviates from true time by at most half the drift bound, and often by
// exactly that much.
func (w *world) clockRate() float64 {
	half := max(w.rule.drift, Drift) / 2
	return 1 + half*math.Max(-1, math.Min(1, 3*(w.rng.Float64()-0.5)))
}

// ids returns the IDs of the nodes in the bit set members, excluding node but.
func (w *world) ids(members uint, but int) []string {
	var names []string
	for i, n := range w.nodes {
		if members&(1<<i) != 0 && i != but {
			names = append(names, n.id)
		}
	}
	return names
}

func (w *world) byID(id string) *simNode {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *simNode) bool { return n.id == id })]
}
