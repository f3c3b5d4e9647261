//go:build !race

package systemtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/cluster"
)

// BenchmarkSite measures the time to restore a site with 10,000 keys from a backup, a configuration file and an HSM
// copy, until the node is ready.
func BenchmarkSite(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "site")
	dev(b, dir).stop()
	withLog(b, dir, func(node *cluster.Node, tenant string) { fillContexts(b, node, tenant) })
	d := dev(b, dir)
	if status, _, body := d.as("owner.token").do("POST", "/api/v1/backups", struct{}{}); status != 201 {
		b.Fatalf("create a backup: got status %d, want 201: %s", status, body)
	}
	d.stop()
	for b.Loop() {
		entries, err := os.ReadDir(dir)
		must(b, err)
		for _, e := range entries {
			if name := e.Name(); !strings.HasPrefix(name, "token") && name != "backups" && name != "config.yaml" {
				must(b, os.RemoveAll(filepath.Join(dir, name)))
			}
		}
		config := filepath.Join(dir, "config.yaml")
		begun := time.Now()
		out, err := exec.Command(binary, "restore", "--config", config).CombinedOutput()
		if err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		restored := time.Since(begun)
		d := start(b, dir, "serve", "--config", config)
		b.ReportMetric(restored.Seconds(), "restore-s")
		b.ReportMetric(time.Since(begun).Seconds(), "ready-s")
		d.stop()
	}
}
