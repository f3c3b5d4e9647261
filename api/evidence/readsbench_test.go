package evidence

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

var benchRows = flag.Int("rows", 20_000, "how many rows the table of BenchmarkFindReads has; the log has 20 records per row")

// BenchmarkFindReads reports the peak memory that the Go runtime holds, from reading the table to the last result. With
// -rows 1000000, each case needs 20 GB in TMPDIR.
func BenchmarkFindReads(b *testing.B) {
	rows := *benchRows
	for _, c := range []struct {
		name   string
		record func(i int) event
		read   int
	}{
		{"own", func(i int) event { return decrypt(11, i%rows) }, rows},
		{"unmatched", func(i int) event { return decrypt(11, rows+i) }, 0},
		{"others", func(i int) event { return decrypt(11, i%rows).by("app_other") }, 0},
		{"rewraps", func(i int) event { return rewrap(11, i, rows+i) }, 0},
	} {
		b.Run(c.name, func(b *testing.B) {
			dir, q := writeLargeEvidence(b, 20*rows, c.record)
			peak := watchMemory()

			for b.Loop() {
				table := new(Ciphertexts)
				for i := range rows {
					table.Add(fmt.Sprintf("%036d", i), []byte(value(i))) // as long as a UUID
				}

				reads, err := FindReads(dir, q, table)
				check(b, err)
				if s := reads.Summary; s.Read != c.read || (s.Unknown > 0) != (c.name == "unmatched") {
					b.Fatal(s.String())
				}

				for row := range reads.Rows() {
					check(b, json.NewEncoder(io.Discard).Encode(row))
				}
			}

			b.ReportMetric(float64(peak())/1e6, "peak-MB")
			b.ReportMetric(float64(20*rows*b.N)/b.Elapsed().Seconds(), "records/s")
		})
	}
}

func writeLargeEvidence(b *testing.B, records int, record func(i int) event) (string, ReadsQuery) {
	a := newRecordingSite(b, "node-1")
	a.nodes["node-1"].replaceLog(b, audit.Config{Durability: audit.Relaxed, Tallies: true, Unmarked: true})

	a.log("node-1", use(0, "encrypt"))
	for i := range records {
		a.log("node-1", record(i))
		if i%8192 == 0 {
			check(b, a.nodes["node-1"].log.Tally(b.Context(), minute(11)))
		}
	}

	dir := filepath.Join(b.TempDir(), "export")
	_, err := Write(b.Context(), a, dir, Export{})
	check(b, err)
	return dir, a.query()
}

// watchMemory samples memory use until the returned function is called, which returns the peak in bytes.
func watchMemory() func() uint64 {
	runtime.GC()
	debug.FreeOSMemory()

	stop := make(chan struct{})
	result := make(chan uint64)
	go func() {
		samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
		var peak uint64
		for {
			metrics.Read(samples)
			peak = max(peak, samples[0].Value.Uint64()-samples[1].Value.Uint64())

			select {
			case <-stop:
				result <- peak
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()

	return func() uint64 {
		close(stop)
		return <-result
	}
}
