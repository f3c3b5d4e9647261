package bench

import (
	"fmt"
	"net/http"
	"slices"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

const (
	masterKeysPath = "/api/v1/cluster/master-keys"
	// resealShare is how many times more keys the large node has than the small one. Its turns are longer by the same
	// factor, so that both reseals span the whole run.
	resealShare = 4
)

// resealRun is a node that reseals the data keys of its first master key while it encrypts. It is suspended between its
// turns, so it neither progresses nor takes CPU time from the others.
type resealRun struct {
	*scaleNode

	keys       int
	traffic    *load
	turnLength time.Duration

	started, done bool
	elapsed       time.Duration // the turns from the start of the reseal to its end
	encryption    slice         // the load during those turns
}

// scaleReseal alternates the same encryption load between three nodes: a large and a small one that reseal, and a large
// one that does not. The time per key of the large node, relative to the small one, is 1 if resealing takes linear time,
// and resealShare if it takes quadratic time.
func (s *bench) scaleReseal(b *testing.B, records int) {
	control := keepConnected(b, encryptLoad(b, s.rotatedNode(b, records).server, goalSize), s.connections)
	large := s.newResealRun(b, records, s.slice)
	small := s.newResealRun(b, records/resealShare, s.slice/resealShare)
	large.request(b)
	small.request(b)

	var without slice
	for round, began := 1, time.Now(); !large.done || !small.done; round++ {
		if time.Since(began) > rotationTimeout {
			b.Fatalf("the keys were not resealed within %v", rotationTimeout)
		}

		if large.turn(b, s.connections) {
			one, err := control.run(b.Context(), s.connections, small.turnLength)
			fatalIf(b, err)
			without.extend(one)
		}
		small.turn(b, s.connections)

		if round%20 == 0 {
			fmt.Printf("resealing for %.0f s\n", time.Since(began).Seconds())
		}
	}

	show(b, "without", baseMetrics([]slice{without}))
	show(b, "small", small.metrics(b))

	m := large.metrics(b)
	m["of-without"] = large.encryption.perSecond() / without.perSecond()
	m["time-per-key-of-small"] = small.keysPerSecond() / large.keysPerSecond()
	show(b, "large", m)
}

// rotatedNode returns a running node whose keys are derived from a superseded master key.
func (s *bench) rotatedNode(b *testing.B, records int) *scaleNode {
	p := population{keys: records}
	n := s.seededNode(b, p).start(b)
	n.verifySeed(b, p)

	fatalIf(b, n.call(n.owner, masterKeysPath, object{"force": true}, nil))
	eventually(b, func() error {
		if active := n.masterKeys(b).Active; active != 2 {
			return fmt.Errorf("active generation %d", active)
		}
		return nil
	})
	return n
}

// newResealRun prepares a node with the rehearsed backup that resealing requires.
func (s *bench) newResealRun(b *testing.B, records int, turnLength time.Duration) *resealRun {
	n := s.rotatedNode(b, records)

	var run wire.BackupRun
	fatalIf(b, n.call(n.owner, "/api/v1/backups", object{}, &run))

	var report wire.BackupReport
	fatalIf(b, n.call(n.owner, "/api/v1/backups/"+run.Backup+"/rehearse", object{}, &report))
	if len(report.Problems) > 0 {
		b.Fatalf("the synthetic state is inconsistent: %q", report.Problems)
	}

	traffic := keepConnected(b, encryptLoad(b, n.server, goalSize), s.connections)
	return &resealRun{scaleNode: n, keys: n.firstDataKeys(b), traffic: traffic, turnLength: turnLength}
}

func (r *resealRun) request(b *testing.B) {
	fatalIf(b, r.send(http.MethodDelete, r.owner, masterKeysPath+"/1", object{"reseal": true}, nil))
	fatalIf(b, r.Cmd.Process.Signal(syscall.SIGSTOP))
}

// turn lets the node run under load, and reports whether it was resealing. The turns before the periodic tasks start the
// reseal do not count.
func (r *resealRun) turn(b *testing.B, connections int) (counted bool) {
	if r.done {
		return false
	}

	began := time.Now()
	fatalIf(b, r.Cmd.Process.Signal(syscall.SIGCONT))
	one, err := r.traffic.run(b.Context(), connections, r.turnLength)
	fatalIf(b, err)

	busy := r.hasResealBacklog(b)
	elapsed := time.Since(began)
	r.done = !busy && r.firstDataKeys(b) == 0 // counting reads every key, so it must not happen in each turn
	fatalIf(b, r.Cmd.Process.Signal(syscall.SIGSTOP))

	r.started = r.started || busy || r.done
	if r.started {
		r.elapsed += elapsed
		r.encryption.extend(one)
	}
	return r.started
}

func (r *resealRun) keysPerSecond() float64 { return float64(r.keys) / r.elapsed.Seconds() }

func (r *resealRun) metrics(b *testing.B) metrics {
	m := baseMetrics([]slice{r.encryption})
	m["total-s"] = r.elapsed.Seconds()
	m["keys/s"] = r.keysPerSecond()
	m["peak-MB"] = r.peakMB(b)
	return m
}

func (n *scaleNode) hasResealBacklog(b *testing.B) bool {
	var cluster wire.Cluster
	fatalIf(b, n.call(n.owner, "/api/v1/cluster", nil, &cluster))
	return slices.ContainsFunc(cluster.Backlog, func(work wire.Backlog) bool { return work.Type == "re-encryption" })
}

func (n *scaleNode) masterKeys(b *testing.B) (status wire.MasterKeys) {
	fatalIf(b, n.call(n.owner, masterKeysPath, nil, &status))
	return status
}

// firstDataKeys counts the data keys that are derived from the first master key.
func (n *scaleNode) firstDataKeys(b *testing.B) (count int) {
	for _, need := range n.masterKeys(b).Generations[0].NeededBy {
		if need.What == "data-key" {
			count += need.Count
		}
	}
	return count
}
