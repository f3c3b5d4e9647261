package clients

import (
	"flag"
	"fmt"
	"strings"
	"syscall"
	"testing"
)

var (
	benchSecrets = flag.Int("secrets", 10_000, "the number of secrets in BenchmarkCutover, which has a tenth as many keys")
	benchChanged = flag.Int("changed", 10, "the percentage of the items that BenchmarkCutover changes before the update")
)

// BenchmarkCutover compares an update with the first copy. Half of the secrets are in each KV version.
func BenchmarkCutover(b *testing.B) {
	if b.N != 1 {
		b.Fatal("run this benchmark with -benchtime 1x")
	}
	c := newCutover(b)
	secrets, keys := *benchSecrets, *benchSecrets/10
	secretName := func(i int) string { return fmt.Sprintf("cut-kv%d/team-%d/%d", 1+i%2, i/100, i) }

	for i := range secrets {
		c.put(secretName(i), strings.Repeat("a", 256))
	}
	for i := range keys {
		c.source.post(fmt.Sprint("transit/keys/cut-", i), exportableKey)
	}
	first := c.migrate(0)
	if first.Secrets.Copied != secrets || first.Keys.Copied != keys {
		b.Fatalf("got %+v and %+v, want %d secrets and %d keys copied", first.Secrets, first.Keys, secrets, keys)
	}

	changedSecrets := secrets * *benchChanged / 100
	rotatedKeys := keys * *benchChanged / 100
	for i := range changedSecrets {
		c.put(secretName(i), strings.Repeat("b", 256))
	}
	for i := range rotatedKeys {
		c.source.post(fmt.Sprintf("transit/keys/cut-%d/rotate", i), "{}")
	}
	update := c.migrate(0, "--update")
	if update.Secrets.Copied != changedSecrets || update.Keys.Copied != rotatedKeys {
		b.Fatalf("got %+v and %+v, want %d secrets and %d keys copied", update.Secrets, update.Keys,
			changedSecrets, rotatedKeys)
	}

	b.ReportMetric(0, "ns/op") // omits this metric, which would include the setup
	b.ReportMetric(first.elapsed.Seconds(), "first-s")
	b.ReportMetric(update.elapsed.Seconds(), "update-s")
	b.ReportMetric(update.elapsed.Seconds()/first.elapsed.Seconds(), "update/first")
	b.ReportMetric(first.peakMegabytes(), "first-peak-MB")
	b.ReportMetric(update.peakMegabytes(), "update-peak-MB")
}

// peakMegabytes returns the CLI's peak resident memory, which Linux reports in KiB.
func (r migrationRun) peakMegabytes() float64 {
	return float64(r.process.SysUsage().(*syscall.Rusage).Maxrss) * 1024 / 1e6
}
