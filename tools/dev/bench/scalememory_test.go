package bench

import (
	"errors"
	"testing"
	"time"
)

// The work in each round of scaleMemory.
const (
	memorySlicesPerRound    = 4
	memoryKeysPerRound      = 3000
	memoryWritesPerRound    = 1200
	memoryRotationsPerRound = 300
	memoryListsPerRound     = 3
	// keyChangePause is the time between two rotations beside the encryptions. A status request follows each.
	keyChangePause = 200 * time.Millisecond
)

const statusPath = "/health/state"

var keyRotation = scaleOperation{name: "rotation", path: keyCreation.path, suffix: "/rotate", body: object{}}

// besideBuild returns a bench whose nodes run the --beside daemon.
func (s *bench) besideBuild() *bench {
	other := *s.options
	other.daemon = other.beside
	return &bench{options: &other, dir: s.dir}
}

// memoryRun takes a node, and the --beside daemon if there is one, through the same steps.
type memoryRun struct {
	b     *testing.B
	nodes []*scaleNode
	peaks []float64 // in MB, across restarts
}

// scaleMemory measures the peak memory of a node with many keys through a backup, a restart and a load that lasts for
// several garbage collections. It also measures the CPU time of each step, which a smaller heap can cost.
func (s *bench) scaleMemory(b *testing.B, records int) {
	p := population{keys: records}
	run := &memoryRun{b: b, nodes: []*scaleNode{s.seededNode(b, p)}}
	if s.options.beside != "" {
		run.nodes = append(run.nodes, s.besideBuild().seededNode(b, p))
	}

	run.peaks = make([]float64, len(run.nodes))
	for _, n := range run.nodes {
		n.start(b).verifySeed(b, p)
		n.cpuUntilSettled(b)
	}

	run.step("backup", 1, func(n *scaleNode, _ int) (operations int) {
		n.prepareAsProduction(b)
		fatalIf(b, n.call(n.owner, statusPath, nil, nil))
		return 1
	})
	run.restart()
	s.loadLargeState(run, min(records, keysPerTenant))
}

func (s *bench) loadLargeState(run *memoryRun, tenantKeys int) {
	b := run.b
	keysPerRound := min(memoryKeysPerRound, tenantKeys/(s.rounds+1))
	rotationsPerRound := min(memoryRotationsPerRound, keysPerRound)

	run.step("list", s.rounds, func(n *scaleNode, _ int) int {
		for range memoryListsPerRound {
			fatalIf(b, n.call(n.token, "/v1/transit/keys?list=true", nil, nil))
		}
		return memoryListsPerRound
	})
	run.step("encrypt-while-keys-change", s.rounds, func(n *scaleNode, _ int) int {
		return n.encryptWhileKeysChange(b, s.connections, memorySlicesPerRound*s.slice)
	})
	run.step(firstEncryption.name, s.rounds, func(n *scaleNode, round int) int {
		return len(n.each(b, firstEncryption, round*keysPerRound, keysPerRound, s.connections).latencies)
	})
	run.step(keyRotation.name, s.rounds, func(n *scaleNode, round int) int {
		return len(n.each(b, keyRotation, round*keysPerRound, rotationsPerRound, s.connections).latencies)
	})
	run.step(secretWrite.name, s.rounds, func(n *scaleNode, _ int) int {
		return len(n.each(b, secretWrite, 0, memoryWritesPerRound, s.connections).latencies)
	})
}

// step alternates between the nodes. It reports their CPU time per operation, including the work that follows.
func (r *memoryRun) step(name string, rounds int, work func(n *scaleNode, round int) (operations int)) {
	began := make([]time.Duration, len(r.nodes))
	for i, n := range r.nodes {
		began[i] = n.totalCPU(r.b)
	}

	operations := make([]int, len(r.nodes))
	for round := range rounds {
		for i, n := range r.nodes {
			operations[i] += work(n, round)
		}
	}

	costs := make([]time.Duration, len(r.nodes))
	for i, n := range r.nodes {
		total, _ := n.cpuUntilSettled(r.b)
		costs[i] = (total - began[i]) / time.Duration(operations[i])
	}
	r.report(name, costs)
}

// restart reports the CPU time until the node is ready, and until it has also checked its backup.
func (r *memoryRun) restart() {
	ready := make([]time.Duration, len(r.nodes))
	checked := make([]time.Duration, len(r.nodes))
	for i, n := range r.nodes {
		fatalIf(r.b, n.stop())
		ready[i] = n.start(r.b).totalCPU(r.b)

		fatalIf(r.b, n.call(n.owner, statusPath, nil, nil))
		n.cpuUntilSettled(r.b)
		fatalIf(r.b, n.call(n.owner, statusPath, nil, nil))
		checked[i] = n.totalCPU(r.b)
	}

	r.report("start", ready)
	r.report("start-and-status", checked)
}

// report shows each node's cost, and its peak memory in all steps so far.
func (r *memoryRun) report(name string, costs []time.Duration) {
	for i, n := range r.nodes {
		r.peaks[i] = max(r.peaks[i], n.peakMB(r.b))
	}

	m := metrics{"cpu-ms/op": costs[0].Seconds() * 1000, "peak-MB": r.peaks[0]}
	if len(r.nodes) > 1 {
		m["cpu-of-beside"] = float64(costs[0]) / float64(costs[1])
		m["beside-peak-MB"] = r.peaks[1]
	}
	show(r.b, name, m)
}

// encryptWhileKeysChange returns the number of encryptions.
func (n *scaleNode) encryptWhileKeysChange(b *testing.B, connections int, duration time.Duration) int {
	changed := make(chan error)
	go func() {
		var err error
		end := time.Now().Add(duration)
		for i := 0; err == nil && time.Now().Before(end); i++ {
			path := keyRotation.path + customer(i) + keyRotation.suffix
			err = errors.Join(n.call(n.token, path, keyRotation.body, nil), n.call(n.owner, statusPath, nil, nil))
			time.Sleep(keyChangePause)
		}
		changed <- err
	}()

	load, err := encryptLoad(b, n.server, goalSize).run(b.Context(), connections, duration)
	fatalIf(b, errors.Join(err, <-changed))
	return len(load.latencies)
}
