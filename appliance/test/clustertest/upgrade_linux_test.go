package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/compat"
)

// rolling is a cluster whose nodes change their program one at a time.
type rolling struct {
	*testing.T
	*realCluster

	right, key string
	sealed     []Ciphertext // by every program, on every node
	repeated   atomic.Int64 // requests under load that the first node did not do
}

// run has a node go on with a program, and wants the cluster to serve and to change things then.
func (r *rolling) run(n *Node, program string) {
	r.Helper()
	ctx := r.Context()
	if err := n.Process.Stop(ctx); err != nil {
		r.Fatal(err)
	}
	n.Process.SetPath(program)
	if err := n.Process.Start(ctx); err != nil {
		r.Fatal(err)
	}
	if err := r.settled(ctx, len(r.nodes)); err != nil {
		r.Fatal(err)
	}
	r.serves()
}

// serves wants every node to read what any node ever encrypted, to encrypt, and to change things.
func (r *rolling) serves() {
	r.Helper()
	ctx := r.Context()
	for _, n := range r.nodes {
		r.does("rotate on "+n.Name, func() (string, bool) {
			a := r.Rotate(ctx, n, r.key)
			return a.Detail, a.Outcome == OK
		})
		r.does("encrypt on "+n.Name, func() (string, bool) {
			c, a := r.Encrypt(ctx, n, r.right)
			if a.Outcome == OK {
				r.sealed = append(r.sealed, c)
			}
			return a.Detail, a.Outcome == OK
		})
	}
	for _, n := range r.nodes {
		r.does("read on "+n.Name, func() (string, bool) {
			bad, err := r.Unreadable(ctx, n, r.sealed)
			return fmt.Sprintf("%d of %d: %v", len(bad), len(r.sealed), err), err == nil && len(bad) == 0
		})
	}
}

// does repeats something until it succeeds, for three minutes: on a busy machine a node can lose its leader for a moment, and a client of load changes
// the same things.
func (r *rolling) does(what string, try func() (says string, ok bool)) {
	r.Helper()
	for late := time.Now().Add(3 * time.Minute); ; {
		says, ok := try()
		if ok {
			return
		}
		if time.Now().After(late) || sleep(r.Context(), 20*time.Millisecond) != nil {
			r.Fatalf("%s: %s", what, says)
		}
	}
}

// known waits until each node has said which commands its program knows.
func (r *rolling) known(versions ...uint32) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
	defer cancel()
	for {
		s, err := r.status(ctx, r.nodes[0])
		right := err == nil && len(s.Members) == len(versions)
		for _, m := range s.Members {
			for i, n := range r.nodes {
				right = right && (n.Name != m.Name || m.CommandVersion == versions[i])
			}
		}
		if right {
			return
		}
		if sleep(ctx, 50*time.Millisecond) != nil {
			r.Fatalf("the nodes know other versions than %v: %+v, %v", versions, s.Members, err)
		}
	}
}

func (r *rolling) finalise(version uint32) Reply {
	return r.send(r.Context(), r.nodes[2], http.MethodPost, "/api/v1/cluster/finalise", r.Admin, wire.FinaliseRequest{Version: version})
}

func (r *rolling) refused(reply Reply, text string) {
	r.Helper()
	if reply.Status != http.StatusConflict || !strings.Contains(string(reply.Body), text) {
		r.Fatalf("%d %s %v; want a conflict that says %q", reply.Status, reply.Body, reply.Err, text)
	}
}

// load has clients encrypt, decrypt and rotate all the time, and returns how to end that. Each request goes to one node after the other
// until one does it, as clients do that know several addresses, and fails when none has for a minute. They rest between their
// rounds, because the processors are for the nodes.
func (r *rolling) load(what string) (end func()) {
	ctx, stop := context.WithCancel(r.Context())
	var clients sync.WaitGroup
	var served atomic.Int64
	for i := range 3 {
		clients.Go(func() {
			for n := i; ctx.Err() == nil; n++ {
				var made Ciphertext
				r.persists(ctx, n, func(at *Node) (a Answer) { made, a = r.Encrypt(ctx, at, r.right); return a })
				r.persists(ctx, n+1, func(at *Node) Answer { return r.Decrypt(ctx, at, r.right, made) })
				if i == 0 {
					r.persists(ctx, n, func(at *Node) Answer { return r.Rotate(ctx, at, r.key) })
				}
				served.Add(1)
				_ = sleep(ctx, 20*time.Millisecond) // the loop looks at ctx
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

func (r *rolling) persists(ctx context.Context, first int, send func(*Node) Answer) {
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
		_ = sleep(ctx, 20*time.Millisecond) // the loop looks at ctx
	}
}

// mixedWrites sends writes whose rules or stored fields differ between protocol versions through an upgraded node.
// Released nodes must reach the same state digest, whether a write is applied or rejected.
func (r *rolling) mixedWrites(upgraded *Node) {
	r.Helper()
	ctx := r.Context()
	for _, w := range []struct {
		method, path string
		body         any
	}{
		{http.MethodPost, "contexts", map[string]any{"name": "mixed"}},
		{http.MethodPost, "contexts/mixed/rotate", nil},
		{http.MethodPost, "keys", map[string]any{"name": "mixed", "context": "general", "algorithm": "Ed25519"}},
		{http.MethodPost, "contexts/mixed/disable", nil},
		{http.MethodDelete, "contexts/mixed", nil},
		{http.MethodPost, "tenants", map[string]any{"name": "mixed"}},
		{http.MethodDelete, "tenants/mixed", nil},
		{http.MethodPut, "backup-schedule", map[string]any{
			"every_minutes": 60, "target": "local", "keep": 3, "days": 0, "weeks": 0, "months": 0,
			"rehearse_minutes": 0, "revision": 0,
		}},
		{http.MethodPost, "backups", map[string]any{"target": "local"}},
		{http.MethodPost, "cluster/master-keys", map[string]any{"rotate_keys": true}},
	} {
		r.does(w.method+" "+w.path, func() (string, bool) {
			reply := r.send(ctx, upgraded, w.method, "/api/v1/"+w.path, r.Admin, w.body)
			decided := reply.Status < http.StatusMultipleChoices || reply.Status == http.StatusConflict
			return reply.detail(), reply.Err == nil && decided
		})
	}
	r.does("finish the master key rotation", func() (string, bool) {
		reply := r.send(ctx, upgraded, http.MethodGet, "/api/v1/cluster/master-keys", r.Admin, nil)
		list, err := Read[wire.MasterKeys](reply)
		pending := slices.ContainsFunc(list.Generations, func(g wire.MasterKey) bool { return g.ActiveAt == "" })
		return string(reply.Body), err == nil && !pending
	})
	r.serves()
	if err := converged(ctx, r.realCluster); err != nil {
		r.Fatal(err)
	}
}

// TestCompatRollingUpgrade upgrades three nodes of each release one at a time under load, rolls one back, finalizes the
// upgrade, and checks that the released daemon then refuses to start.
func TestCompatRollingUpgrade(t *testing.T) {
	const firstRelease = 2
	for version := uint32(firstRelease); version < command.Newest(); version++ {
		t.Run(fmt.Sprint("v", version), func(t *testing.T) { rollingUpgrade(t, version) })
	}
}

func rollingUpgrade(t *testing.T, before uint32) {
	newest := command.Newest()
	c := prepareCluster(t, 3)
	released := filepath.Join(t.TempDir(), "cryptoserved")
	if err := compat.Daemon(t.Context(), fmt.Sprint("v", before), released); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		n.Process.SetPath(released)
	}
	c.first(t)
	c.join(t, 1)
	c.join(t, 2)
	if err := c.settled(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	r := &rolling{T: t, realCluster: c, right: "upgraded"}
	var err error
	if r.key, err = c.NewKey(t.Context(), c.nodes[0]); err != nil {
		t.Fatal(err)
	}
	if a := c.Create(t.Context(), c.nodes[0], r.right); a.Outcome != OK {
		t.Fatalf("%+v", a)
	}
	r.serves()
	r.known(before, before, before)

	end := r.load(fmt.Sprintf("rolling upgrade from v%d", before))
	defer end()
	r.run(c.nodes[0], c.binary)
	r.run(c.nodes[1], c.binary)
	r.known(newest, newest, before)
	r.mixedWrites(c.nodes[0])
	r.refused(r.finalise(newest), fmt.Sprintf("n3 knows commands up to version %d", before))
	r.run(c.nodes[1], released) // the way back
	r.known(newest, before, before)
	r.run(c.nodes[1], c.binary)
	r.run(c.nodes[2], c.binary)
	r.known(newest, newest, newest)
	if s, err := c.status(t.Context(), c.nodes[0]); err != nil || !strings.Contains(s.Upgrade, fmt.Sprintf("finalise %d", newest)) {
		t.Errorf("the status does not say what is left to do: %q %v", s.Upgrade, err)
	}

	if reply := r.finalise(newest); reply.Status != http.StatusOK {
		t.Fatalf("finalise: %d %s %v", reply.Status, reply.Body, reply.Err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, n := range r.nodes { // the others learn of it a moment later
		for s, err := r.status(ctx, n); err != nil || s.CommandVersion != newest || s.Upgrade != ""; s, err = r.status(ctx, n) {
			if sleep(ctx, 20*time.Millisecond) != nil {
				t.Fatalf("%s: %+v, %v", n.Name, s, err)
			}
		}
	}
	r.serves()
	end()
	// There is no way back now: the released program stops, says why, and has done no harm.
	last := c.nodes[2]
	if err := last.Process.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	last.Process.SetPath(released)
	ended := last.Process.Exits()
	if err := last.Process.Launch(); err != nil {
		t.Fatal(err)
	}
	for wait := time.Now().Add(time.Minute); last.Process.Exits() == ended; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(wait) || last.URL() != "" {
			t.Fatal("a program that does not know the commands of the cluster goes on")
		}
	}
	// The v2 daemon opens the audit log first, and rejects a field that records have from version 3 on.
	if tail := last.Process.LogTail(32 << 10); !strings.Contains(tail, "install the program that the other nodes have") &&
		!strings.Contains(tail, "not a line of this log, or not the line that was written; the log was changed") {
		t.Errorf("the released program does not say what to do: %s", tail)
	}
	r.run(last, c.binary)
	if err := converged(t.Context(), c); err != nil {
		t.Error(err)
	}
}
