package hsmtest

import (
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
	"cryptoserve/hsm/internal/p11"
)

// BenchmarkResidentSign compares signing with a resident key to raw PKCS#11 calls, in alternating rounds. The HSM takes
// 20 ms per call and serves 8 sessions in parallel.
func BenchmarkResidentSign(b *testing.B) {
	c := SoftHSM(b)
	c.Profile = Vendor{Name: "minimal"}.Profile(b)
	benchmarkSigning(b, c, map[algs.Name]uint{algs.ECDSAP256: pkcs11.CKM_ECDSA, algs.Ed25519: p11.MechanismEdDSA})
}

const signingSessions = 8

// benchmarkSigning slows down a derive-only HSM and measures each algorithm, given with its PKCS#11 mechanism.
func benchmarkSigning(b *testing.B, c hsm.Config, mechanisms map[algs.Name]uint) {
	c.Module, c.Sessions = Shim(b, c.Module, Delays(20*time.Millisecond)), signingSessions
	token, _ := open(b, c)
	for _, name := range slices.Sorted(maps.Keys(mechanisms)) {
		b.Run(string(name), func(b *testing.B) { compareSigning(b, c, token, name, mechanism(mechanisms[name])) })
	}
}

func compareSigning(b *testing.B, c hsm.Config, token *hsm.Token, name algs.Name, how p11.Mechanism) {
	const sessions, each = signingSessions, 10
	public, blob, err := token.GenerateKey(b.Context(), "", name)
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
	input := make([]byte, 32)
	direct := func(i int) ([]byte, error) { return r.m.Sign(raw[i], how, handle, input) }
	resident := func(int) ([]byte, error) {
		if hasRawPublicKey(name) {
			return token.SignMessage(b.Context(), name, blob, public, input, signature.Options{})
		}
		return token.SignDigest(b.Context(), name, blob, public, algs.SHA256, 0, input)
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
