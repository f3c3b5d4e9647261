//go:build compat

package clustertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/compat"
)

// storedCluster runs the three nodes that release 1.2.0 left behind, on loopback ports and with the installed timings.
type storedCluster struct {
	*realCluster

	t        *testing.T
	stored   map[*Node]compat.StoredNode
	items    *compat.Manifest
	password string // the owner's
}

// unpackStoredCluster prepares the nodes for the current daemon, without starting them.
func unpackStoredCluster(t *testing.T) *storedCluster {
	t.Helper()
	stored, items, err := compat.UnpackCluster(filepath.Join(t.TempDir(), "cluster"))
	noError(t, err)

	first := &daemonCluster{dir: stored[0].Dir}
	c := &storedCluster{
		realCluster: &realCluster{
			REST:   &REST{Caller: NewCaller(first.roots(t), clientTimeout)},
			binary: buildDaemon(t, programs.InstalledTiming),
		},
		t: t, stored: map[*Node]compat.StoredNode{}, items: items, password: first.read(t, "owner.password"),
	}
	t.Cleanup(c.Caller.Close)

	logs := logDir(t)
	for _, s := range stored {
		n := &Node{Name: s.Name, DataDir: s.Dir}
		n.Process = NewProcess(t, Spec{Name: s.Name, Path: c.binary, Args: []string{"serve", "--config", s.Config()}, Logs: logs})

		c.nodes = append(c.nodes, n)
		c.dirs = append(c.dirs, s.Dir)
		c.stored[n] = s
	}
	return c
}

// launch starts the nodes with a program, and does not wait for them.
func (c *storedCluster) launch(program string) {
	c.t.Helper()
	for _, n := range c.nodes {
		n.Process.SetPath(program)
		noError(c.t, n.Process.Launch())
	}
}

// serve starts the nodes with a program, waits until all are ready, and logs in as the owner.
func (c *storedCluster) serve(program string) {
	c.t.Helper()
	c.launch(program)

	for _, n := range c.nodes {
		noError(c.t, eventually(c.t.Context(), func() error { return c.ready(c.t.Context(), n) }))
	}
	noError(c.t, eventually(c.t.Context(), c.logIn))
}

func (c *storedCluster) logIn() error {
	login := wire.LoginRequest{Username: "owner", Password: c.password}
	session, err := Read[wire.SessionResponse](c.send(c.t.Context(), c.nodes[0], http.MethodPost, "/api/v1/auth/login", "", login))
	c.Admin = session.Token
	return err
}

func (c *storedCluster) stop() {
	c.t.Helper()
	for _, n := range c.nodes {
		noError(c.t, n.Process.Stop(c.t.Context()))
	}
}

// decryptions returns a request for each key version that release 1.2.0 used.
func (c *storedCluster) decryptions() (list []decryption) {
	for _, q := range c.items.Requests {
		list = append(list, func(ctx context.Context, n *Node) error {
			reply := c.send(ctx, n, q.Method, q.Path, c.items.Tokens[q.As], json.RawMessage(q.Body))
			if err := reply.failure(); err != nil {
				return errors.Join(err, reply.Err)
			}

			missing, err := compat.MissingFields(reply.Body, q.Answer)
			if len(missing) > 0 {
				return fmt.Errorf("%s: %s: %v", q.Name, WrongPlaintext, missing)
			}
			return err
		})
	}
	return list
}

// requireUpgraded checks that each node is at the minimum version and decrypts every item, and that the states are equal.
func (c *storedCluster) requireUpgraded(after string) {
	c.t.Helper()
	ctx := c.t.Context()
	noError(c.t, c.awaitHealthy(ctx, len(c.nodes)))
	noError(c.t, c.awaitFinalized(ctx, command.MinimumVersion))

	opened := 0
	for _, n := range c.nodes {
		for _, decrypt := range c.decryptions() {
			noError(c.t, decrypt(ctx, n))
			opened++
		}
	}

	noError(c.t, awaitConvergence(ctx, c))
	compat.Report(c.t, "stored cluster of 1.2.0", "decryptions after "+after, opened)
}

// finalizations counts the audit records of automatic finalizations that have a result, on all nodes.
func (c *storedCluster) finalizations(result string) (count int) {
	c.t.Helper()
	wanted := compat.Finalization{Version: fmt.Sprint(command.MinimumVersion), Result: result}

	for _, n := range c.nodes {
		records, err := compat.AutomaticFinalizations(n.DataDir)
		noError(c.t, err)

		for _, r := range records {
			if r == wanted {
				count++
			}
		}
	}
	return count
}
