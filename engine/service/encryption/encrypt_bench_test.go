package encryption_test

import (
	"math"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/service/encryption"
)

// BenchmarkEncrypt encrypts 1 KiB with a cached key and no audit disk I/O, both on a single node and with a read lease
// that requires a clock check.
func BenchmarkEncrypt(b *testing.B) {
	for _, c := range []struct {
		name  string
		lease int64
	}{{"one node", math.MaxInt64}, {"several nodes", 1 << 62}} {
		b.Run(c.name, func(b *testing.B) {
			w := testbed.New(b, func(cfg *engine.Config) {
				cfg.Store = testbed.LeasedStore{Store: cfg.Store, Expiry: c.lease}
				cfg.AuditLog = testbed.InstantLog{}
			})
			in := encryption.EncryptRequest{Context: "user-pii", Plaintext: make([]byte, 1024), Dst: make([]byte, 0, 4096)}
			call := w.Call()
			b.ReportAllocs()
			for b.Loop() {
				if _, err := w.Engine.Encryption.Encrypt(b.Context(), call, &in); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
