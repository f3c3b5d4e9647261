//go:build e2e

package browsertest

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// traffic is an application that encrypts up to ten times per second, with the client's default retries.
type traffic struct {
	*client.Client

	succeeded atomic.Int64
	outage    atomic.Bool // failures are expected
}

// startTraffic encrypts until the test ends, and fails the test if an encryption fails outside an outage.
func (f *fleet) startTraffic(otherCA []byte) *traffic {
	t, first := f.root, f.hosts[0]
	c, err := client.New(client.Config{
		Server: f.urls(), CA: append(f.read(first.file("ca.pem")), otherCA...),
		Token: client.StaticToken(strings.TrimSpace(string(f.read(first.file("app.token"))))),
	})
	f.must(err)
	load := &traffic{Client: c}
	var running sync.WaitGroup
	running.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			switch _, err := load.encrypt(ctx); {
			case err == nil:
				load.succeeded.Add(1)
			case ctx.Err() == nil && !load.outage.Load():
				t.Errorf("an encryption failed: %v", err)
			}
		}
	})
	t.Cleanup(func() {
		running.Wait()
		c.CloseIdleConnections()
		t.Logf("%d encryptions", load.succeeded.Load())
	})
	return load
}

func (l *traffic) encrypt(ctx context.Context) (wire.EncryptResponse, error) {
	return l.Encrypt(ctx, wire.EncryptRequest{Context: "user-pii", Plaintext: []byte("hello")})
}

// awaitEncryption waits until an encryption that began after the call has succeeded.
func (a *administration) awaitEncryption() {
	a.t.Helper()
	before := a.traffic.succeeded.Load()
	until(a.t, "an encryption", func() bool { return a.traffic.succeeded.Load() > before+1 })
}

// duringOutage tolerates failed encryptions until the service is back after do.
func (a *administration) duringOutage(do func()) {
	a.t.Helper()
	a.traffic.outage.Store(true)
	do()
	a.awaitEncryption()
	a.traffic.outage.Store(false)
}
