package clustertest

import (
	"context"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// daemonCluster is a Cluster that consists of a single real node.
type daemonCluster struct {
	*REST
	node   *Node
	binary string
	dir    string
}

func startDaemon(t *testing.T) *daemonCluster {
	t.Helper()
	requireNetwork(t)
	c := &daemonCluster{binary: buildDaemon(t), dir: filepath.Join(t.TempDir(), "node")}
	network := NewNetwork(t, "n1")
	h := network.Host("n1")
	small, err := NewSmallDisk(c.dir, 256<<20)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := small.Remove(); err != nil {
			t.Error(err)
		}
	})
	c.node = &Node{Name: "n1", Network: network, Host: h, Disk: &Disk{}, Small: small, TokenDir: filepath.Join(c.dir, "token")}
	args := []string{"dev", "--dir", c.dir, "--listen", h.Addr.String() + ":8443", "--vault"}
	c.node.Process = NewProcess(t, Spec{
		Name: "n1", Path: c.binary, Args: args, Host: h, Disk: c.node.Disk, Logs: t.TempDir(), Restarts: 20,
	})
	if err := c.node.Process.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.REST = &REST{Caller: NewCaller(c.roots(t), 5*time.Second), Admin: c.read(t, "owner.token"), Vault: c.read(t, "vault.token")}
	t.Cleanup(c.Caller.Close)
	return c
}

func (c *daemonCluster) read(t testing.TB, name string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(c.dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(raw))
}

func (c *daemonCluster) roots(t testing.TB) *x509.CertPool {
	t.Helper()
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(c.read(t, "ca.pem"))) {
		t.Fatal("ca.pem holds no certificate")
	}
	return pool
}

func (c *daemonCluster) Nodes() []*Node                        { return []*Node{c.node} }
func (c *daemonCluster) Leader(context.Context) (*Node, error) { return c.node, nil }

func (c *daemonCluster) Settle(ctx context.Context) error {
	for {
		r := c.send(ctx, c.node, http.MethodGet, "/health/ready", "", nil)
		if r.Status == http.StatusOK {
			return nil
		}
		if err := sleep(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("the node is not ready: %s: %w", r.detail(), err)
		}
	}
}

// Digests returns a constant, because a single node has no peer to compare with.
func (c *daemonCluster) Digests(context.Context) ([]Digest, error) {
	return []Digest{{Node: "n1", Index: 1, Sum: "alone"}}, nil
}

func (c *daemonCluster) VerifyAudit(ctx context.Context) error {
	if err := c.node.Process.Stop(ctx); err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, c.binary, "audit", "verify", filepath.Join(c.dir, "audit")).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("audit verify: %w: %s", err, out)
	}
	return errors.Join(err, c.node.Process.Start(ctx))
}

// These flags set the duration and seed of the TestChaosOn* tests. `make test-chaos` sets both.
var (
	seed    = flag.Uint64("seed", 1, "decides which faults come when; 0 takes another one each time")
	minutes = flag.Float64("minutes", 5.0/60, "how long faults are injected")
)

// TestChaosOnARealNode runs the daemon under every fault that applies to a single node.
func TestChaosOnARealNode(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	c := startDaemon(t)
	r, err := Run(t.Context(), c, Options{
		Seed: *seed, Duration: time.Duration(*minutes * float64(time.Minute)), Log: t.Logf,
		Lease: 500 * time.Millisecond, Quiet: 300 * time.Millisecond,
		Faults: []Fault{KillLeader, StopLeader, PauseLeader, SlowDisk, HungDisk, FullDisk, LostToken}, Artifacts: t.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("\n%s", r)
	if err := r.Err(); err != nil {
		t.Error(err)
	}
	for k := range kinds {
		if c := r.Counts[Kind(k)]; k > 0 && (c == nil || c.OK == 0) {
			t.Errorf("%v: got counts %+v, want at least one success", Kind(k), c)
		}
	}
}
