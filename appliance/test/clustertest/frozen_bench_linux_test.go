package clustertest

import (
	"context"
	"crypto/tls"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apiclient "cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// preferNode is a transport that delays the readiness probes of all nodes but one, so that a client starts on that one.
type preferNode struct {
	*http.Transport

	url string
}

func (p preferNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/health/ready" && "https://"+r.URL.Host != p.url {
		time.Sleep(50 * time.Millisecond)
	}
	return p.Transport.RoundTrip(r)
}

// callStats collects the results of concurrent calls.
type callStats struct {
	mu            sync.Mutex
	calls, failed int
	worst         time.Duration
}

func (s *callStats) measure(b *testing.B, call func() error) bool {
	began := time.Now()
	err := call()
	took := time.Since(began)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	s.worst = max(s.worst, took)
	if err != nil {
		s.failed++
		b.Log(err)
	}
	return err == nil
}

// BenchmarkFrozenNode stops one of three nodes with SIGSTOP for 5 s, which outlasts an election, while Go clients
// encrypt and decrypt. It reports the slowest call and the number of failed calls, separately for the client that was
// using the frozen node and for the clients on the other two. The target is no failure and no call slower than 1 s.
func BenchmarkFrozenNode(b *testing.B) {
	c := startInstalledCluster(b)
	right := createGrants(b, c, 1)[0]
	for _, role := range []string{"follower", "leader"} {
		var onFrozen, onOthers callStats
		for range b.N {
			leader, err := c.Leader(b.Context())
			if err != nil {
				b.Fatal(err)
			}
			for _, n := range c.nodes {
				if (n == leader) == (role == "leader") {
					freezeUnderLoad(b, c, n, right, &onFrozen, &onOthers)
					break
				}
			}
		}
		b.ReportMetric(onFrozen.worst.Seconds()*1000, role+"-worst-ms")
		b.ReportMetric(onOthers.worst.Seconds()*1000, role+"-others-worst-ms")
		b.ReportMetric(float64(onFrozen.failed+onOthers.failed), role+"-failed")
		b.ReportMetric(float64(onFrozen.calls+onOthers.calls), role+"-calls")
	}
}

// freezeUnderLoad freezes and resumes a node while one client per node makes calls, and waits for the cluster to settle.
func freezeUnderLoad(b *testing.B, c *realCluster, frozen *Node, right string, onFrozen, onOthers *callStats) {
	b.Helper()
	var urls []string
	for _, n := range c.nodes {
		urls = append(urls, n.URL())
	}
	roots := (&daemonCluster{dir: c.dirs[0]}).roots(b)
	var stop atomic.Bool
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop.Store(true)
	for i, n := range c.nodes {
		transport := &http.Transport{TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}}
		b.Cleanup(transport.CloseIdleConnections)
		app, err := apiclient.New(apiclient.Config{
			Server: strings.Join(urls, ","), Token: apiclient.StaticToken(c.right(right).token),
			Transport: preferNode{transport, urls[i]},
		})
		if err != nil {
			b.Fatal(err)
		}
		stats := onOthers
		if n == frozen {
			stats = onFrozen
		}
		callers.Go(func() {
			for ; !stop.Load(); time.Sleep(5 * time.Millisecond) {
				encryptAndDecrypt(b, app, right, stats)
			}
		})
	}
	time.Sleep(time.Second)
	if err := frozen.Process.Pause(); err != nil {
		b.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	if err := frozen.Process.Resume(); err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	if err := c.Settle(ctx); err != nil {
		b.Fatal(err)
	}
	time.Sleep(2 * time.Second) // clients return to the resumed node
}

func encryptAndDecrypt(b *testing.B, app *apiclient.Client, right string, stats *callStats) {
	var encrypted wire.EncryptResponse
	if stats.measure(b, func() (err error) {
		encrypted, err = app.Encrypt(b.Context(), wire.EncryptRequest{Context: right, Plaintext: []byte("value")})
		return err
	}) {
		stats.measure(b, func() error {
			_, err := app.Decrypt(b.Context(), wire.DecryptRequest{Context: right, Ciphertext: encrypted.Ciphertext})
			return err
		})
	}
}
