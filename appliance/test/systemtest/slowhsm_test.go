package systemtest

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

// newSlowNode sets up a node on a derive-only HSM that takes 20 ms per call and holds keys of another application. It
// returns the data directory.
func newSlowNode(b *testing.B, unrelatedKeys int) string {
	c := hsmtest.SoftHSM(b)
	hsmtest.AddUnrelatedKeys(b, c, unrelatedKeys)
	c.Module = hsmtest.Shim(b, c.Module, hsmtest.Delays(20*time.Millisecond), hsmtest.Manufacturer("SafeNet"))
	dir := filepath.Join(b.TempDir(), "D")
	dev(b, dir, "--config", writeTokenConfig(b, c)).stop()
	return dir
}

// BenchmarkSlowHSMStartup measures the time until a node is ready beside 2,000 unrelated keys.
func BenchmarkSlowHSMStartup(b *testing.B) {
	dir := newSlowNode(b, 2000)
	var total time.Duration
	for b.Loop() {
		began := time.Now()
		d := dev(b, dir)
		total += time.Since(began)
		d.stop()
	}
	b.ReportMetric(total.Seconds()/float64(b.N), "s/start")
}

// BenchmarkSlowHSMHandshakes opens 200 TLS connections simultaneously.
func BenchmarkSlowHSMHandshakes(b *testing.B) {
	d := dev(b, newSlowNode(b, 0))
	dialer := tls.Dialer{Config: d.transport().TLSClientConfig}
	var failed atomic.Int64
	for b.Loop() {
		var clients sync.WaitGroup
		for range 200 {
			clients.Go(func() {
				if conn, err := dialer.DialContext(b.Context(), "tcp", strings.TrimPrefix(d.url, "https://")); err != nil {
					failed.Add(1)
				} else {
					_ = conn.Close()
				}
			})
		}
		clients.Wait()
	}
	if n := failed.Load(); n > 0 {
		b.Errorf("%d handshakes failed", n)
	}
}

// The replicated state is encrypted under a generation that no lookup of consecutive numbers finds. The node must start
// from its record of generations, without that record, and at the second attempt if the record is outdated.
func TestStartAfterAGapInGenerations(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	rotateMasterKey(t, d.retrying(d.file("owner.token")), wire.RotateMasterKeyRequest{Generation: 9})
	sealed := d.as("app.token").encrypt("user-pii", "hello")
	poll(t, "the re-encryption of the state", func() bool {
		first := requestOK[wire.MasterKeys](d.as("owner.token"), "GET", masterKeysPath, nil).Generations[0]
		return !slices.ContainsFunc(first.NeededBy, func(need wire.MasterKeyNeed) bool { return need.What == keys.NeedDisk })
	})
	restart := func(prepare func(record string) error) {
		t.Helper()
		d.stop()
		if err := prepare(filepath.Join(dir, "raft", "generations.json")); err != nil {
			t.Fatal(err)
		}
		d = dev(t, dir)
		d.as("app.token").requireDecrypts("user-pii", sealed.Ciphertext, "hello")
		if got := d.file("raft/generations.json"); got != "[9]" {
			t.Errorf("the node recorded the generations %s, want [9]", got)
		}
	}
	restart(func(record string) error { _, err := os.Stat(record); return err })
	restart(os.Remove)
	restart(func(record string) error {
		err := os.WriteFile(record, []byte("[]"), 0o600)
		requireStartFails(t, []string{"dev", "--dir", dir, "--listen", "127.0.0.1:0"}, "replicated state")
		return err
	})
}
