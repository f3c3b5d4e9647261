package engine_test

import (
	"math"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/usecase"
)

// BenchmarkEncrypt encrypts 1 KiB with a cached key and no audit disk I/O, both on a single node and with a read lease
// that requires a clock check.
func BenchmarkEncrypt(b *testing.B) {
	for _, c := range []struct {
		name  string
		lease int64
	}{{"one node", math.MaxInt64}, {"several nodes", 1 << 62}} {
		b.Run(c.name, func(b *testing.B) {
			w := newFixture(b, func(cfg *engine.Config) {
				cfg.Store = leasedStore{cfg.Store, c.lease}
				cfg.Audit = instantLog{}
			})
			in := engine.EncryptRequest{Context: "user-pii", Plaintext: make([]byte, 1024), Dst: make([]byte, 0, 4096)}
			call := w.call()
			b.ReportAllocs()
			for b.Loop() {
				if _, err := w.engine.Encrypt(b.Context(), call, &in); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// leasedStore holds a read lease and checks it against the clock.
type leasedStore struct {
	usecase.Store

	lease int64
}

func (l leasedStore) Lease() int64             { return l.lease }
func (l leasedStore) Expired(lease int64) bool { return time.Now().UnixNano() >= lease }

// instantLog discards audit records.
type instantLog struct{}

func (instantLog) Append(*audit.Record) (audit.Receipt, error) {
	return audit.Receipt{Sequence: 1}, nil
}
