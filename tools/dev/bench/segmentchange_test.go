package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	// installedSegmentKiB is the audit segment size of an installed node. Development nodes use smaller segments.
	installedSegmentKiB = 64 << 10
	// changeLeadBytes is the space that is left in a segment when the measurement starts.
	changeLeadBytes = 2 << 20
	// fillConnections fill a segment sooner than the measured load does, because more requests share a sync.
	fillConnections = 128
)

// changingNode is a node whose segment changes are measured.
type changingNode struct {
	*scaleNode
	segmentBytes int64
	// The slowest request of each round in milliseconds: at the change, and during an equally long time after it.
	atChange, afterChange []float64
}

// scaleSegmentChange reports the slowest request at the median audit segment change. The builds take turns, and fill
// their segments with ordinary encryptions. The row's size is the segment size in KiB.
func (s *bench) scaleSegmentChange(b *testing.B, segmentKiB int) {
	segmentBytes := int64(segmentKiB) << 10
	config := filepath.Join(b.TempDir(), "config.yaml")
	fatalIf(b, os.WriteFile(config, fmt.Appendf(nil, "version: 1\naudit: {segment_bytes: %d}\n", segmentBytes), 0o600))

	start := func(name, program string) *changingNode {
		n := s.newNode(b, "--config", config)
		n.command[0] = program
		fatalIf(b, n.launch(b))
		n.name = name
		return &changingNode{scaleNode: n, segmentBytes: segmentBytes}
	}
	nodes := []*changingNode{start("daemon", s.daemon)}
	if s.options.beside != "" {
		nodes = append(nodes, start("beside", s.options.beside))
	}

	for round := range min(s.rounds, partRounds) {
		for _, n := range nodes {
			n.measureChange(b, s.connections, s.slice)
			fmt.Printf("%s: slowest request %.1f ms at the change, %.1f ms after it\n", n.name, n.atChange[round], n.afterChange[round])
		}
	}

	for _, n := range nodes {
		m := metrics{"slowest-ms": median(n.atChange), "worst-ms": slices.Max(n.atChange)}
		m["added-ms"] = m["slowest-ms"] - median(n.afterChange)
		if other := nodes[len(nodes)-1]; other != n {
			m["slowest-of-beside"] = m["slowest-ms"] / median(other.atChange)
			m["worst-of-beside"] = m["worst-ms"] / slices.Max(other.atChange)
		}
		show(b, n.name, m)
	}
}

// measureChange nearly fills the active segment. It then measures until the node has changed segments and written the
// next spare, and for the given time beyond that, which covers the spare's last sync.
func (n *changingNode) measureChange(b *testing.B, connections int, beyond time.Duration) {
	active := n.activeSegment(b)
	file, err := os.Open(active)
	fatalIf(b, err)
	defer file.Close()

	n.slowestUntil(b, fillConnections, 0, func() bool {
		var probe [1]byte
		_, err := file.ReadAt(probe[:], n.segmentBytes-changeLeadBytes)
		fatalIf(b, err)
		return probe[0] != 0
	})
	if n.activeSegment(b) != active {
		b.Fatalf("%s changed segments before the measurement started", n.name)
	}

	slowest, elapsed := n.slowestUntil(b, connections, beyond, func() bool {
		if n.activeSegment(b) == active {
			return false
		}
		spare, err := os.Stat(filepath.Join(filepath.Dir(active), "audit-spare"))
		return err == nil && spare.Size() == n.segmentBytes
	})
	n.atChange = append(n.atChange, slowest.Seconds()*1000)

	slowest, _ = n.slowestUntil(b, connections, elapsed, func() bool { return true })
	n.afterChange = append(n.afterChange, slowest.Seconds()*1000)
}

func (n *changingNode) activeSegment(b *testing.B) string {
	paths, err := filepath.Glob(filepath.Join(n.dir, "audit", "audit-*.log"))
	if len(paths) == 0 {
		b.Fatalf("%s has no audit segment: %v", n.name, err)
	}
	return slices.Max(paths)
}

// slowestUntil encrypts without a pause until done returns true, and for the given time beyond that.
func (n *changingNode) slowestUntil(b *testing.B, connections int, beyond time.Duration, done func() bool) (slowest, elapsed time.Duration) {
	traffic := encryptLoad(b, n.server, goalSize)
	conns := make([]*conn, connections)
	for i := range conns {
		c, err := dial(b.Context(), n.server)
		fatalIf(b, err)
		defer c.Close()

		response, err := c.do(traffic.request)
		fatalIf(b, err)
		fatalIf(b, traffic.check(response))
		conns[i] = c
	}

	ctx, cancel := context.WithTimeout(b.Context(), startLimit)
	defer cancel()
	peaks := make([]time.Duration, connections)
	errs := make([]error, connections)
	began := time.Now()
	var workers sync.WaitGroup
	for i, c := range conns {
		workers.Go(func() {
			defer cancel()
			for ctx.Err() == nil && errs[i] == nil {
				sent := time.Now()
				_, errs[i] = c.do(traffic.request)
				peaks[i] = max(peaks[i], time.Since(sent))
			}
		})
	}

	for ctx.Err() == nil && !done() {
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(beyond)
	interrupted := ctx.Err()
	cancel()
	workers.Wait()

	fatalIf(b, errors.Join(append(errs, interrupted)...))
	return slices.Max(peaks), time.Since(began)
}
