package server_test

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkRefusal reports the CPU time of a rejected request, including the client's. The goal is at most 5 ms.
func BenchmarkRefusal(b *testing.B) {
	s := newSite(b)
	for _, r := range refusals(s) {
		s.rejects(r.send(), r.pattern)
		b.Run(r.name, func(b *testing.B) {
			start := cpuTime(b)
			for b.Loop() {
				if r.send() == nil {
					b.Fatal("the request succeeded")
				}
			}
			b.ReportMetric((cpuTime(b)-start).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}

// BenchmarkNeighbor reports the median encrypt latency of one tenant, alone and while another tenant sends requests as
// fast as it can. Each iteration measures both. The goal is a ratio of at most 3.
func BenchmarkNeighbor(b *testing.B) {
	for _, name := range slices.Sorted(maps.Keys(protocols)) {
		p := protocols[name]
		b.Run(name+"/list", func(b *testing.B) {
			s := newSite(b)
			p.fill(s, 20_000)
			benchmarkNeighbor(b, s, func() error { return p.list(s, s.owner) })
		})
		for _, kind := range []string{"create", "create-rsa"} {
			b.Run(name+"/"+kind, func(b *testing.B) {
				s, next := newSite(b), new(atomic.Int64)
				benchmarkNeighbor(b, s, func() error {
					return p.create(s, s.owner, "key-"+strconv.FormatInt(next.Add(1), 10), kind == "create-rsa")
				})
			})
		}
	}
}

func benchmarkNeighbor(b *testing.B, s *site, load func() error) {
	const (
		clients = 32
		samples = 100                  // per phase
		pause   = 2 * time.Millisecond // between samples, so that they cover many requests of the load
	)
	neighbor := s.newNeighbor()
	measure := func(into *[]time.Duration) {
		for range samples {
			time.Sleep(pause)
			start := time.Now()
			if err := s.send(neighbor.token, "POST "+encryptPath, `{"context":"shared","plaintext":"aGVsbG8="}`); err != nil {
				b.Error(err)
			}
			*into = append(*into, time.Since(start))
		}
	}
	var alone, loaded []time.Duration
	var served, rejected atomic.Int64
	for b.Loop() {
		measure(&alone)
		var stop atomic.Bool
		var all sync.WaitGroup
		for range clients {
			all.Go(func() {
				for !stop.Load() {
					if load() == nil {
						served.Add(1)
					} else {
						rejected.Add(1)
					}
				}
			})
		}
		measure(&loaded)
		stop.Store(true)
		all.Wait()
	}
	median := func(list []time.Duration) float64 {
		slices.Sort(list)
		return list[len(list)/2].Seconds() * 1000
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(alone), "alone-ms")
	b.ReportMetric(median(loaded), "loaded-ms")
	b.ReportMetric(median(loaded)/median(alone), "ratio")
	b.ReportMetric(float64(served.Load()), "served")
	b.ReportMetric(float64(rejected.Load()), "rejected")
}
