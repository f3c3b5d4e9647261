//go:build clients

package main

import (
	"crypto"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/api/sdk"
	"cryptoserve/api/wire"
)

const benchSessions = 8

// BenchmarkModuleAndSDK signs with the same HSM-protected key through the module and through the Go SDK. Each
// iteration is one round of both, in alternating order. The results are medians.
func BenchmarkModuleAndSDK(b *testing.B) {
	n := startNode(b, built("cryptoserved"))
	h := newHost(b, n)
	app := must(sdk.Open(b.Context(), sdk.Config{Client: n.clientConfig(h.pin())}))
	k, digest := h.loginWith(h.pin()), make([]byte, 32)
	sessions := make([]token, benchSessions)
	for i := range sessions {
		sessions[i] = token{Ctx: k.Ctx, session: must(k.OpenSession(0, pkcs11.CKF_SERIAL_SESSION))}
	}
	for _, c := range []struct {
		algorithm string
		mechanism uint
		input     []byte
	}{
		{"ECDSA-P256", pkcs11.CKM_ECDSA, digest},
		{"RSA-2048", pkcs11.CKM_RSA_PKCS, append([]byte(hashFunctions[0].prefix), digest...)},
	} {
		name := strings.ToLower(c.algorithm)
		must(h.owner.CreateKey(b.Context(),
			wire.CreateKeyRequest{Name: name, Context: "signing", Algorithm: c.algorithm, Protection: "hsm"}))
		key := k.find(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY, pkcs11.CKA_LABEL, name)[0]
		signer := must(app.Signer(b.Context(), name))
		clients := [2]func(int){
			func(i int) { must(sessions[i].sign(mech(c.mechanism, nil), key, c.input)) },
			func(int) { must(signer.Sign(rand.Reader, digest, crypto.SHA256)) },
		}
		for _, sign := range clients {
			rate(200*time.Millisecond, sign) // opens the connections
		}
		b.Run(c.algorithm, func(b *testing.B) {
			var rates [2][]float64
			var ratios []float64
			for round := 0; b.Loop(); round++ {
				for _, i := range []int{round % 2, 1 - round%2} {
					rates[i] = append(rates[i], rate(750*time.Millisecond, clients[i]))
				}
				ratios = append(ratios, rates[0][round]/rates[1][round])
			}
			b.Logf("ratios: %.2f", ratios)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(rates[0]), "module/s")
			b.ReportMetric(median(rates[1]), "sdk/s")
			b.ReportMetric(median(ratios), "ratio")
		})
	}
}

// rate returns the signatures per second of one goroutine per session.
func rate(duration time.Duration, sign func(session int)) float64 {
	var group sync.WaitGroup
	var count atomic.Int64
	begun := time.Now()
	for i := range benchSessions {
		group.Go(func() {
			for ; time.Since(begun) < duration; count.Add(1) {
				sign(i)
			}
		})
	}
	group.Wait()
	return float64(count.Load()) / time.Since(begun).Seconds()
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
