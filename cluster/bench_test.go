package cluster

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
)

func benchNode(b *testing.B) *Node {
	cfg := testConfig(b, b.TempDir())
	cfg.Log = nil
	n := mustOpen(b, cfg)
	mustPropose(b, n, statetest.Seed()...)
	return n
}

// BenchmarkPropose measures a single proposer. Each proposal is synced to disk.
func BenchmarkPropose(b *testing.B) {
	n := benchNode(b)
	ctx := b.Context()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := n.Propose(ctx, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1}); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkProposeParallel measures 32 proposers per CPU, whose disk writes are batched.
func BenchmarkProposeParallel(b *testing.B) {
	n := benchNode(b)
	ctx := b.Context()
	b.SetParallelism(32)
	b.ResetTimer() // exclude node startup, which can take longer than the run
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := n.Propose(ctx, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1}); err != nil {
				b.Error(err)
				return
			}
		}
	})
}

func BenchmarkView(b *testing.B) {
	n := benchNode(b)
	for name, lookup := range map[string]func(v *state.View) bool{
		"view only":   func(v *state.View) bool { return v != nil },
		"context":     func(v *state.View) bool { return v.Tenant("ten-a").Context("apple") != nil },
		"version":     func(v *state.View) bool { return v.Tenant("ten-a").Version(keyID3) != nil },
		"application": func(v *state.View) bool { return v.Application("app-1") != nil },
		"session":     func(v *state.View) bool { return v.Session(session1) != nil },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if !lookup(n.View()) {
					b.Fatal("not found")
				}
			}
		})
	}
}

var (
	keyID3   = statetest.KeyID("apple", 3)
	session1 = [32]byte(statetest.Fill(32, 1))
)

// BenchmarkSnapshot writes and reads a state of about 5000 records.
func BenchmarkSnapshot(b *testing.B) {
	f := testFSM(b)
	statetest.Apply(b, f.db, state.Apply, statetest.Seed()...)
	for i := range 5000 {
		statetest.Apply(b, f.db, state.Apply, statetest.NewUser("ten-a", fmt.Sprintf("usr-%d", i+2)))
	}
	f.publish(effects{applied: 1})
	b.Run("round trip", func(b *testing.B) {
		for b.Loop() {
			roundTrip(b, f)
		}
	})
	b.Run("digest", func(b *testing.B) {
		for b.Loop() {
			f.view.Load().Digest()
		}
	})
}

// BenchmarkMillionVersions measures a node with a million key versions: the worst write latency during the first and
// second snapshots, and the restart time.
func BenchmarkMillionVersions(b *testing.B) {
	const contexts, each, writers = 1000, 1000, 128
	cfg := testConfig(b, b.TempDir())
	cfg.Log, cfg.SnapshotThreshold = nil, 1<<30
	n := mustOpen(b, cfg)
	mustPropose(b, n, statetest.Seed()...)
	var fill sync.WaitGroup
	for w := range writers {
		fill.Go(func() {
			for i := w; i < contexts; i += writers {
				name := fmt.Sprintf("context-%d", i)
				if out, err := n.Propose(b.Context(), statetest.NewContext("ten-a", name, statetest.KeyID(name, 1))); err != nil || out.Refused != 0 {
					b.Errorf("Propose: got %+v, %v, want success", out, err)
					return
				}
				for v := 2; v <= each; v++ {
					rotate := command.RotateContext{Version: statetest.NewVersion("ten-a", name, uint32(v), statetest.KeyID(name, v))}
					if out, err := n.Propose(b.Context(), rotate); err != nil || out.Refused != 0 {
						b.Errorf("Propose: got %+v, %v, want success", out, err)
						return
					}
				}
			}
		})
	}
	fill.Wait()
	if b.Failed() {
		return
	}
	// longest runs do alongside a stream of writes. It returns the worst write latency and the duration of do.
	longest := func(do func()) (slowest, took time.Duration) {
		stop, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			for {
				select {
				case <-stop:
					return
				default:
				}
				began := time.Now()
				if _, err := n.Propose(b.Context(), command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1}); err != nil {
					b.Error(err)
					return
				}
				slowest = max(slowest, time.Since(began))
			}
		}()
		began := time.Now()
		do()
		took = time.Since(began)
		close(stop)
		<-done
		return slowest, took
	}
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	calm, _ := longest(func() { time.Sleep(5 * time.Second) })
	// b.Loop discards metrics that are reported before it, so report them at the end.
	measured := map[string]float64{"heap-MiB": float64(stats.HeapAlloc >> 20), "slowest-write-ms": float64(calm.Milliseconds())}
	for _, which := range []string{"first", "next"} {
		stop, took := longest(func() {
			if err := n.Snapshot(); err != nil {
				b.Error(err)
			}
		})
		measured[which+"-snapshot-slowest-write-ms"], measured[which+"-snapshot-s"] = float64(stop.Milliseconds()), took.Seconds()
	}
	mustClose(b, n)
	for b.Loop() {
		n = mustOpen(b, cfg)
		b.StopTimer()
		mustClose(b, n)
		b.StartTimer()
	}
	for unit, value := range measured {
		b.ReportMetric(value, unit)
	}
}

// BenchmarkProposeOfThree measures 1, 16 and 64 writers on the leader and on a follower of a three-node cluster. The
// network is in memory and the logs share one disk.
func BenchmarkProposeOfThree(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // as in the daemon
	g := newTestCluster(b, 3)
	ctx := b.Context()
	for _, writers := range []int{1, 16, 64} {
		for _, by := range []string{"leader", "follower"} {
			b.Run(fmt.Sprintf("%d on the %s", writers, by), func(b *testing.B) {
				n := g.leader()
				if by == "follower" {
					n = g.follower()
				}
				var all sync.WaitGroup
				for w := range writers {
					all.Go(func() {
						for i := w; i < b.N; i += writers {
							if _, err := n.Propose(ctx, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 1}); err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				all.Wait()
				b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
			})
		}
	}
	for _, by := range []string{"leader", "follower"} {
		n := g.leader()
		if by == "follower" {
			n = g.follower()
		}
		b.Run("barrier on the "+by, func(b *testing.B) {
			for b.Loop() {
				if err := n.Barrier(ctx); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("fence", func(b *testing.B) {
		n := g.leader()
		for b.Loop() {
			out, err := n.Propose(ctx, command.RevokeApplicationTokens{Tenant: "ten-a", Application: "app-1", NotBefore: 5})
			if err != nil && out.Refused == 0 {
				b.Fatal(err)
			}
		}
	})
}
