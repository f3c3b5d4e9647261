package evidence

import (
	"cmp"
	"flag"
	"path/filepath"
	"testing"
)

var (
	benchRecords = flag.Int("records", 100_000, "how many records the log of BenchmarkVerify has, of about 500 bytes")
	benchDir     = flag.String("export", "", "folder for the export of BenchmarkVerify; it stays, and is used again")
)

func BenchmarkVerify(b *testing.B) {
	dir := cmp.Or(*benchDir, filepath.Join(b.TempDir(), "export"))
	if _, err := Verify(dir, Check{}); err != nil {
		a := newFakeAppliance(b, map[string]int{"node-1": *benchRecords})
		a.sign(b)
		_, err := Write(b.Context(), attesting{a, b}, dir, Export{})
		check(b, err)
	}
	records := uint64(0)
	for b.Loop() {
		r := verified(b, dir)
		if !r.OK() {
			b.Fatalf("want verdict Verified, got:\n%v", r)
		}
		records += r.Logs[0].Last
	}
	b.ReportMetric(float64(records)/b.Elapsed().Seconds(), "records/s")
}
