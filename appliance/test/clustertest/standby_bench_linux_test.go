package clustertest

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

// standbyRoundTrip is the network latency between the primary site and the standby.
const standbyRoundTrip = 50 * time.Millisecond

// BenchmarkStandby runs a standby behind a slow link. Each iteration measures the primary's write rate twice: while the
// standby replicates, and while it is frozen. It then destroys the primary site and times the promotion.
//
// All nodes share this host's CPUs, so cost-% includes the CPU time that the standby itself takes from the primary.
// cpu-cost-% compares only the primary's CPU time per write.
func BenchmarkStandby(b *testing.B) {
	const clients, lasts = 24, 4 * time.Second
	c := startInstalledCluster(b)
	ctx := b.Context()
	standby, config := joinStandby(b, c)
	grant := createGrants(b, c, 1)[0]
	keys := make([]string, clients)
	for i := range keys {
		var err error
		if keys[i], err = c.NewKey(ctx, c.nodes[0]); err != nil {
			b.Fatal(err)
		}
	}
	var with, without struct{ writes, cpu float64 }
	var lags []time.Duration
	for round := range 2 * b.N {
		frozen, total := round%4 == 1 || round%4 == 2, &with // this order cancels the effect of the growing state
		awaitStandby(b, c)
		if frozen {
			total = &without
			noError(b, standby.Process.Pause())
		}
		var writes atomic.Int64
		var writers sync.WaitGroup
		before, end := clusterCPU(b, c), time.Now().Add(lasts)
		for i, key := range keys {
			writers.Go(func() {
				for time.Now().Before(end) {
					if c.Rotate(ctx, c.nodes[i%len(c.nodes)], key).Outcome == OK {
						writes.Add(1)
					}
				}
			})
		}
		for ; time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
			if now, _ := standbyState(ctx, c); !frozen && now != nil && now.Lag != nil {
				lags = append(lags, time.Duration(now.Lag.MS)*time.Millisecond)
			}
		}
		writers.Wait()
		total.writes += float64(writes.Load())
		total.cpu += float64(clusterCPU(b, c) - before)
		if frozen {
			noError(b, standby.Process.Resume())
		}
	}
	report(b, "lag", lags)
	b.ReportMetric(with.writes/float64(b.N)/lasts.Seconds(), "writes/s")
	b.ReportMetric(100*(1-with.writes/without.writes), "cost-%")
	b.ReportMetric(100*(with.cpu/with.writes/(without.cpu/without.writes)-1), "cpu-cost-%")

	ciphertext, result := c.Encrypt(ctx, c.nodes[0], grant)
	if result.Outcome != OK {
		b.Fatalf("encrypt: %+v", result)
	}
	awaitStandby(b, c)
	for _, n := range c.nodes {
		noError(b, n.Process.Kill())
		noError(b, n.Network.Isolate(n.Host)) // probes must time out, as they do for a lost site
	}
	began := time.Now()
	noError(b, standby.Process.Stop(ctx))
	mustRun(b, c.binary, "cluster", "promote", "--config", config, "--primary-is-fenced",
		"--credential", filepath.Join(c.dirs[0], "force-new.credential"))
	noError(b, standby.Process.Start(ctx))
	for c.Decrypt(ctx, standby, grant, ciphertext).Outcome != OK {
		if time.Sleep(10 * time.Millisecond); time.Since(began) > stopTimeout {
			b.Fatal("the promoted standby does not decrypt")
		}
	}
	b.ReportMetric(time.Since(began).Seconds(), "promotion-s")
}

func clusterCPU(b *testing.B, c *realCluster) (total int64) {
	for _, n := range c.nodes {
		total += cpu(b, n)
	}
	return total
}

// standbyState returns the state of the cluster's standby, or nil if it is unknown, and the leader's applied index.
func standbyState(ctx context.Context, c *realCluster) (standby *wire.MemberState, committed uint64) {
	status, _ := c.status(ctx, c.nodes[0]) // an error leaves no members
	for _, m := range status.Members {
		if m.Standby {
			standby = m.Now
		} else if m.Now != nil {
			committed = max(committed, m.Now.Applied)
		}
	}
	return standby, committed
}

// awaitStandby waits until the standby has applied every write that was acknowledged before the call.
func awaitStandby(b *testing.B, c *realCluster) {
	b.Helper()
	var want uint64
	for end := time.Now().Add(stopTimeout); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		now, committed := standbyState(b.Context(), c)
		if want == 0 {
			want = committed
		}
		if now != nil && now.Healthy && now.Applied >= want {
			return
		}
	}
	b.Fatal("the standby does not catch up")
}

// joinStandby starts a standby with a copy of the first node's HSM, and returns it and its configuration file. The other
// nodes reach it through a delaying proxy.
func joinStandby(b *testing.B, c *realCluster) (*Node, string) {
	b.Helper()
	first, dir, ctx := c.nodes[0], filepath.Join(b.TempDir(), "standby"), b.Context()
	listen := func() net.Listener {
		l, err := net.Listen("tcp", net.JoinHostPort(first.Network.Addr().String(), "0"))
		noError(b, err)
		b.Cleanup(func() { _ = l.Close() })
		return l
	}
	api, port, proxy := listen(), listen(), listen()
	noError(b, api.Close())
	noError(b, port.Close())
	go proxyWithDelay(proxy, port.Addr().String(), standbyRoundTrip/2)

	noError(b, os.Mkdir(dir, 0o700))
	mustRun(b, "cp", "-a", first.TokenDir, first.TokenDir+".pin", first.TokenDir+".so-pin", dir)
	config := filepath.Join(dir, "config.yaml")
	noError(b, os.WriteFile(config, []byte(strings.NewReplacer(
		"DIR", dir, "API", api.Addr().String(), "PORT", port.Addr().String(), "PROXY", proxy.Addr().String(),
	).Replace(`version: 1
data_dir: DIR/data
listen: API
cluster: {listen: "PORT", advertise: "PROXY", name: standby}
hsm: {softhsm_dir: DIR/token, pin_file: DIR/token.pin, so_pin_file: DIR/token.so-pin}
`)), 0o600))

	invited, result := created[wire.InvitedMember](ctx, c.REST, first, "/api/v1/cluster/invitations",
		wire.InviteMemberRequest{})
	if result.Outcome != OK {
		b.Fatalf("invite: %+v", result)
	}
	cmd := exec.CommandContext(ctx, c.binary, "join", "--config", config, "--method", "preloaded", "--standby",
		invited.Code)
	cmd.Stdout = programs.ToLines()
	join := programs.StartUntilCleanup(b, cmd, syscall.SIGKILL)
	var request string
	for line := range join.Lines {
		switch key, value, _ := strings.Cut(line, " "); key {
		case "join":
			request = strings.TrimSpace(value)
		case "fingerprint":
			if _, result := created[wire.Join](ctx, c.REST, first, "/api/v1/cluster/joins/"+request+"/approve",
				wire.ApproveJoinRequest{Fingerprint: strings.TrimSpace(value)}); result.Outcome != OK {
				b.Fatalf("approve: %+v", result)
			}
		}
	}
	if err := join.Wait(); err != nil {
		b.Fatalf("join: %v\n%s", err, join.Output)
	}
	n := &Node{Name: "standby", Process: NewProcess(b, Spec{
		Name: "standby", Path: c.binary, Args: []string{"serve", "--config", config}, Logs: b.TempDir(),
	})}
	noError(b, n.Process.Launch())
	return n, config
}

// proxyWithDelay forwards connections to target and delays their data in both directions, until the listener is closed.
func proxyWithDelay(l net.Listener, target string, delay time.Duration) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", target)
		if err != nil {
			_ = client.Close() // the client retries
			continue
		}
		go copyWithDelay(server, client, delay)
		go copyWithDelay(client, server, delay)
	}
}

// copyWithDelay copies src to dst without limiting the bandwidth, and closes dst at the end of src.
func copyWithDelay(dst io.WriteCloser, src io.Reader, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 1024)
	go func() {
		defer close(chunks)
		for buffer := make([]byte, 64<<10); ; {
			n, err := src.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{slices.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()
	for c := range chunks {
		time.Sleep(time.Until(c.due))
		_, _ = dst.Write(c.data) // the opposite direction notices a broken connection
	}
	_ = dst.Close() // nothing is lost if closing fails
}
