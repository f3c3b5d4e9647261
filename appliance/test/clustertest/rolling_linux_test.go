package clustertest

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/tools/dev/compat"
)

// rollingChange is a cluster whose nodes are upgraded or rolled back one at a time.
type rollingChange struct {
	*testing.T
	*realCluster

	right, key string
	sealed     []Ciphertext // produced by every binary on every node
	repeated   atomic.Int64 // requests under load that had to be retried
}

// requireServing checks that every node can decrypt all earlier ciphertexts, encrypt, and accept writes.
func (r *rollingChange) requireServing() {
	r.Helper()
	ctx := r.Context()
	for _, n := range r.nodes {
		r.retry("rotate on "+n.Name, func() (string, bool) {
			a := r.Rotate(ctx, n, r.key)
			return a.Detail, a.Outcome == OK
		})
		r.retry("encrypt on "+n.Name, func() (string, bool) {
			c, a := r.Encrypt(ctx, n, r.right)
			if a.Outcome == OK {
				r.sealed = append(r.sealed, c)
			}
			return a.Detail, a.Outcome == OK
		})
	}
	for _, n := range r.nodes {
		r.retry("read on "+n.Name, func() (string, bool) {
			bad, err := r.Unreadable(ctx, n, r.sealed)
			return fmt.Sprintf("%d of %d: %v", len(bad), len(r.sealed), err), err == nil && len(bad) == 0
		})
	}
}

// retry repeats try until it succeeds, for up to three minutes. On a busy host a node can briefly lose its leader, and
// the load clients modify the same objects.
func (r *rollingChange) retry(what string, try func() (says string, ok bool)) {
	r.Helper()
	for late := time.Now().Add(3 * time.Minute); ; {
		says, ok := try()
		if ok {
			return
		}
		if time.Now().After(late) || sleep(r.Context(), 20*time.Millisecond) != nil {
			r.Fatalf("%s: did not succeed in time; last result: %s", what, says)
		}
	}
}

// load starts clients that continuously encrypt, decrypt and rotate, and returns a function that stops them. Each
// request fails over from node to node, and fails the test if none handles it within a minute. Clients pause between
// rounds to leave CPU time for the nodes.
func (r *rollingChange) load(what string) (end func()) {
	ctx, stop := context.WithCancel(r.Context())
	var clients sync.WaitGroup
	var served atomic.Int64
	for i := range 3 {
		clients.Go(func() {
			for n := i; ctx.Err() == nil; n++ {
				var made Ciphertext
				r.retryAcrossNodes(ctx, n, func(at *Node) (a Result) { made, a = r.Encrypt(ctx, at, r.right); return a })
				r.retryAcrossNodes(ctx, n+1, func(at *Node) Result { return r.Decrypt(ctx, at, r.right, made) })
				if i == 0 {
					r.retryAcrossNodes(ctx, n, func(at *Node) Result { return r.Rotate(ctx, at, r.key) })
				}
				served.Add(1)
				_ = sleep(ctx, 20*time.Millisecond) // the loop checks ctx
			}
		})
	}
	return sync.OnceFunc(func() {
		stop()
		clients.Wait()
		compat.Report(r.T, what, "rounds of requests meanwhile", int(served.Load()))
		compat.Report(r.T, what, "requests that had to be repeated", int(r.repeated.Load()))
	})
}

func (r *rollingChange) retryAcrossNodes(ctx context.Context, first int, send func(*Node) Result) {
	late := time.Now().Add(time.Minute)
	for i := first; ctx.Err() == nil; i++ {
		a := send(r.nodes[i%len(r.nodes)])
		if a.Outcome == OK || ctx.Err() != nil {
			return
		}
		if i == first {
			r.repeated.Add(1)
			r.Logf("%s is asked next, because %s answers %+v", r.nodes[(i+1)%len(r.nodes)].Name, r.nodes[i%len(r.nodes)].Name, a)
		}
		if time.Now().After(late) || a.Detail == WrongPlaintext {
			r.Errorf("a client that tries all nodes is not served: %+v", a)
			return
		}
		_ = sleep(ctx, 20*time.Millisecond) // the loop checks ctx
	}
}
