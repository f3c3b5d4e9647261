package hsmtest

import (
	"sync"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
)

// BenchmarkResidentSign compares signing with a resident key to raw PKCS#11 calls, in alternating rounds. The HSM takes
// 20 ms per call and serves 8 sessions in parallel.
func BenchmarkResidentSign(b *testing.B) {
	const sessions, each = 8, 10
	c := SoftHSM(b)
	c.Module, c.Sessions = Shim(b, c.Module, Delays(20*time.Millisecond)), sessions
	c.Profile = Vendor{Name: "luna"}.Profile(b)
	token, _ := open(b, c)
	public, blob, err := token.GenerateKey(b.Context(), "", algs.ECDSAP256)
	if err != nil {
		b.Fatal(err)
	}
	r := openRaw(b, c)
	handle := r.key(keys.ResidentLabel(blob))
	var raw [sessions]pkcs11.SessionHandle
	for i := range raw {
		if raw[i], err = r.m.OpenSession(r.slot, pkcs11.CKF_SERIAL_SESSION); err != nil {
			b.Fatal(err)
		}
	}
	digest := make([]byte, 32)
	direct := func(i int) ([]byte, error) { return r.m.Sign(raw[i], mechanism(pkcs11.CKM_ECDSA), handle, digest) }
	resident := func(int) ([]byte, error) {
		return token.SignDigest(b.Context(), algs.ECDSAP256, blob, public, algs.SHA256, digest)
	}
	signConcurrently(b, 1, 1, resident) // looks up the key
	var rawTime, residentTime time.Duration
	for b.Loop() {
		rawTime += signConcurrently(b, sessions, each, direct)
		residentTime += signConcurrently(b, sessions, each, resident)
	}
	b.ReportMetric(float64(b.N*sessions*each)/residentTime.Seconds(), "signatures/s")
	b.ReportMetric(rawTime.Seconds()/residentTime.Seconds(), "of-raw-rate")
}

// signConcurrently returns how long the callers take to create the given number of signatures each.
func signConcurrently(b *testing.B, callers, each int, sign func(caller int) ([]byte, error)) time.Duration {
	began := time.Now()
	var running sync.WaitGroup
	for i := range callers {
		running.Go(func() {
			for range each {
				if _, err := sign(i); err != nil {
					b.Error(err)
				}
			}
		})
	}
	running.Wait()
	return time.Since(began)
}
