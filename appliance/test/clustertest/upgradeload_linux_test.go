//go:build compat

package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/tools/dev/compat"
)

// upgrade is a rollingChange between the previous release and the current daemon.
type upgrade struct {
	*rollingChange

	released string
	// inService is locked while a node restarts. That keeps the clients of decryptWithoutRetries away, as a load balancer would.
	inService map[*Node]*sync.Mutex
}

// decryption sends one request to a node, and checks the plaintext.
type decryption func(context.Context, *Node) error

// newUpgrade creates keys and ciphertexts on a cluster that runs the previous release.
func newUpgrade(t *testing.T, c *realCluster, released string) *upgrade {
	t.Helper()
	u := &upgrade{
		rollingChange: &rollingChange{T: t, realCluster: c, right: "upgraded"},
		released:      released, inService: map[*Node]*sync.Mutex{},
	}
	for _, n := range c.nodes {
		u.inService[n] = new(sync.Mutex)
	}

	var err error
	u.key, err = c.NewKey(t.Context(), c.nodes[0])
	noError(t, err)
	if a := c.Create(t.Context(), c.nodes[0], u.right); a.Outcome != OK {
		t.Fatalf("create the context: got %+v, want OK", a)
	}

	u.requireServing()
	u.awaitProtocolVersions(compat.PreviousProtocol, compat.PreviousProtocol, compat.PreviousProtocol)
	return u
}

// decryptions returns a request for each ciphertext that the nodes have produced so far.
func (u *upgrade) decryptions() (list []decryption) {
	for _, ciphertext := range u.sealed {
		list = append(list, func(ctx context.Context, n *Node) error {
			if a := u.Decrypt(ctx, n, u.right, ciphertext); a.Outcome != OK || a.Detail == WrongPlaintext {
				return fmt.Errorf("%v: %s", a.Outcome, a.Detail)
			}
			return nil
		})
	}
	return list
}

// decryptWithoutRetries starts a client for each node, and returns a function that stops them. Any failed request fails
// the test.
func (u *upgrade) decryptWithoutRetries(what string, list []decryption) (end func()) {
	ctx, stop := context.WithCancel(u.Context())
	var clients sync.WaitGroup
	var sent, failed atomic.Int64

	for _, n := range u.nodes {
		clients.Go(func() {
			for i := 0; sleep(ctx, 20*time.Millisecond) == nil; i++ { // the pause leaves CPU time for the nodes
				u.inService[n].Lock()
				err := list[i%len(list)](u.Context(), n)
				u.inService[n].Unlock()

				sent.Add(1)
				if err != nil {
					failed.Add(1)
					u.Errorf("%s: a decryption on %s failed at %s: %v", what, n.Name, time.Now().Format("15:04:05.000"), err)
				}
			}
		})
	}

	return sync.OnceFunc(func() {
		stop()
		clients.Wait()
		compat.Report(u.T, what, "decryptions without retries", int(sent.Load()))
		compat.Report(u.T, what, "failed decryptions", int(failed.Load()))
	})
}

// restartWith restarts a node with another binary and requires the cluster to serve reads and writes.
func (u *upgrade) restartWith(n *Node, program string) {
	u.Helper()
	noError(u.T, u.replaceProgram(n, program))
	noError(u.T, u.awaitHealthy(u.Context(), len(u.nodes)))
	u.requireServing()
}

func (u *upgrade) replaceProgram(n *Node, program string) error {
	u.inService[n].Lock()
	defer u.inService[n].Unlock()

	if err := n.Process.Stop(u.Context()); err != nil {
		return err
	}
	n.Process.SetPath(program)
	if err := n.Process.Launch(); err != nil {
		return err
	}
	return eventually(u.Context(), func() error { return u.ready(u.Context(), n) })
}

// ready is a load balancer's health check.
func (c *realCluster) ready(ctx context.Context, n *Node) error {
	if err := c.send(ctx, n, http.MethodGet, "/health/ready", "", nil).failure(); err != nil {
		return fmt.Errorf("%s is not ready: %w", n.Name, err)
	}
	return nil
}

// awaitFinalized waits until every node reports the given cluster protocol version.
func (c *realCluster) awaitFinalized(ctx context.Context, version uint32) error {
	reports := func(n *Node) error {
		s, err := c.status(ctx, n)
		if err == nil && s.CommandVersion != version {
			return fmt.Errorf("%s is at cluster protocol version %d, want %d", n.Name, s.CommandVersion, version)
		}
		return err
	}
	return eventually(ctx, func() error { return forEach(c.nodes, reports) })
}
