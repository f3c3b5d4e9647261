package bench

import "testing"

// Each round of scaleMemory encrypts with one key for several slices, then uses many keys once, then writes secrets.
const (
	memorySlicesPerRound = 8
	memoryKeysPerRound   = 3000
	memoryWritesPerRound = 1200
)

// besideBuild returns a bench whose nodes run the --beside daemon.
func (s *bench) besideBuild() *bench {
	other := *s.options
	other.daemon = other.beside
	return &bench{options: &other, dir: s.dir}
}

// scaleMemory measures the peak memory of a node with many keys, under a load that lasts for several garbage
// collections. It alternates with the --beside daemon, and compares CPU time too, which a smaller heap can cost.
func (s *bench) scaleMemory(b *testing.B, records int) {
	p := population{keys: records}
	nodes := []*scaleNode{s.seededNode(b, p).start(b)}
	show(b, "start", nodes[0].startupCost(b))
	if s.options.beside != "" {
		nodes = append(nodes, s.besideBuild().seededNode(b, p).start(b))
		show(b, "start-beside", nodes[1].startupCost(b))
	}

	keysPerRound := min(memoryKeysPerRound, min(records, keysPerTenant)/(s.rounds+1))
	encryptions := make([][]slice, len(nodes))
	for round := range s.rounds {
		for i, n := range nodes {
			n.verifySeed(b, p)
			one, err := encryptLoad(b, n.server, goalSize).run(b.Context(), s.connections, memorySlicesPerRound*s.slice)
			fatalIf(b, err)
			encryptions[i] = append(encryptions[i], one)

			n.each(b, firstEncryption, round*keysPerRound, keysPerRound, s.connections)
			n.each(b, secretWrite, 0, memoryWritesPerRound, s.connections)
		}
	}

	costOf := func(i int) metrics {
		return metrics{"peak-MB": nodes[i].peakMB(b), "cpu-us/op": cpuPerOperation(encryptions[i])}
	}
	own := costOf(0)
	if len(nodes) > 1 {
		other := costOf(1)
		show(b, "load-beside", other)
		own["peak-of-beside"] = own["peak-MB"] / other["peak-MB"]
		own["cpu-of-beside"] = own["cpu-us/op"] / other["cpu-us/op"]
	}
	show(b, "load", own)
}
