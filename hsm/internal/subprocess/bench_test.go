package subprocess

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/softhsm/softhsmtest"
)

// signer is a module with an HMAC-SHA256 key and open sessions.
type signer struct {
	p11.Module
	sessions []pkcs11.SessionHandle
	key      pkcs11.ObjectHandle
}

func (s *signer) sign(tb testing.TB, session pkcs11.SessionHandle) {
	if _, err := s.Sign(session, p11.Mechanism{Type: pkcs11.CKM_SHA256_HMAC}, s.key, make([]byte, 100)); err != nil {
		tb.Error(err)
	}
}

// newSigner opens the first token, initializing it if necessary.
func newSigner(tb testing.TB, m p11.Module, sessions int) *signer {
	tb.Helper()
	must := func(err error) {
		if err != nil {
			tb.Helper()
			tb.Fatal(err)
		}
	}
	must(m.Initialize())
	tb.Cleanup(func() { must(m.Finalize()) })
	slots, err := m.GetSlotList(true)
	must(err)
	info, err := m.GetTokenInfo(slots[0])
	must(err)
	if info.Flags&pkcs11.CKF_TOKEN_INITIALIZED == 0 {
		must(m.InitToken(slots[0], []byte("87654321"), "bench"))
		slots, err = m.GetSlotList(true)
		must(err)
	}
	s := &signer{Module: m}
	for range sessions {
		session, err := m.OpenSession(slots[0], pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
		must(err)
		s.sessions = append(s.sessions, session)
	}
	s.key, err = m.CreateObject(s.sessions[0], []*pkcs11.Attribute{
		pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET),
		pkcs11.NewAttribute(pkcs11.CKA_TOKEN, false), pkcs11.NewAttribute(pkcs11.CKA_PRIVATE, false), pkcs11.NewAttribute(pkcs11.CKA_SIGN, true),
		pkcs11.NewAttribute(pkcs11.CKA_VALUE, make([]byte, 32)),
	})
	must(err)
	return s
}

// BenchmarkHMAC compares a module in a helper process with the same module loaded in process. It reports the median
// latency for one caller and the throughput for 16 callers. The two modes alternate in short time slices so that other
// load on the host affects both equally.
func BenchmarkHMAC(b *testing.B) {
	const callers, slice = 16, 50 * time.Millisecond
	path, store := softhsmtest.New(b)
	softhsmtest.Setenv(b, store.Env())
	library, err := p11.Load(path, "")
	if err != nil {
		b.Fatal(err)
	}
	both := [2]*signer{newSigner(b, library, callers), newSigner(b, New(Config{Module: path, Timeout: time.Minute}), callers)}
	var times [2][]time.Duration
	var rates [2][]float64
	for b.Loop() {
		for i, s := range both {
			for end := time.Now().Add(slice); time.Now().Before(end); {
				begin := time.Now()
				s.sign(b, s.sessions[0])
				times[i] = append(times[i], time.Since(begin))
			}
		}
		for i, s := range both {
			var calls atomic.Int64
			var all sync.WaitGroup
			begin := time.Now()
			for _, session := range s.sessions {
				all.Go(func() {
					for time.Since(begin) < slice {
						s.sign(b, session)
						calls.Add(1)
					}
				})
			}
			all.Wait()
			rates[i] = append(rates[i], float64(calls.Load())/time.Since(begin).Seconds())
		}
	}
	for i, name := range []string{"in", "out"} {
		slices.Sort(times[i])
		slices.Sort(rates[i])
		b.ReportMetric(float64(times[i][len(times[i])/2].Nanoseconds())/1000, name+"-us/call")
		b.ReportMetric(rates[i][len(rates[i])/2], name+"-calls/s")
	}
	b.ReportMetric(rates[1][len(rates[1])/2]/rates[0][len(rates[0])/2], "out/in")
}
