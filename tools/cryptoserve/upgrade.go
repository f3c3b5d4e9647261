package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// hostSocket is the local administration socket in a packaged installation.
const hostSocket = wire.NodeSocket

// progressInterval is the minimum time between "waiting" messages. Most restarts finish sooner.
const progressInterval = 10 * time.Second

// errUnhealthy means that an upgrade cannot continue without operator action.
var errUnhealthy = errors.New("the upgrade has stopped")

// upgrade restarts nodes into their installed version. It derives all progress from the nodes, so an interrupted
// upgrade can be resumed by running it again.
type upgrade struct {
	app       *app
	interrupt bool
	wait      time.Duration

	done         []wire.UpgradedNode
	since        time.Time // when the last node was restarted
	lastReason   string    // last reported reason for waiting
	lastProgress time.Time // when lastReason was reported
}

func (a *app) upgradeCommand() *cobra.Command {
	u := upgrade{app: a}
	var all bool
	var socket string
	cmd := &cobra.Command{
		Use: "upgrade [NODE | --all]", Short: "Have nodes go on with the program that is installed",
		Long: `Have a node restart into the program that is installed on its machine, newer or older than
the one that it runs.

Without NODE it is the node of this machine: run it as root. With NODE or --all it needs the
session of an operator. All nodes change over one after the other, the one that leads last.

A node restarts only while one may fail. First it hands over the lead and answers the
requests that run, and the next one follows when it has its vote and its lease back. Cut
off or stopped, run the same command again: it goes on with the nodes that are left. It
can run on several machines at once.`,
		Example: `  cryptoserve upgrade
  cryptoserve upgrade --all`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && len(args) > 0 {
				return commandUsageError(cmd, "name a node or use --all, not both")
			}
			u.since = time.Now()
			if !all && len(args) == 0 {
				return u.upgradeLocal(cmd.Context(), socket)
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			only := ""
			if !all {
				if only, err = callWithTimeout(cmd.Context(), a, c, withArg(memberID, args[0])); err != nil {
					return err
				}
			}
			return u.upgradeCluster(cmd.Context(), c, only)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "every node of the cluster")
	cmd.Flags().BoolVar(&u.interrupt, "interrupt", false, "even if nobody is served meanwhile, as with a single node")
	cmd.Flags().DurationVar(&u.wait, "wait", 2*time.Minute, "stop when a node is not well for this `time`")
	cmd.Flags().StringVar(&socket, "socket", hostSocket, "`file` by which the node of this machine is reached")
	return cmd
}

// upgradeCluster upgrades every node, or a single node if only is its ID.
func (u *upgrade) upgradeCluster(ctx context.Context, c *client.Client, only string) error {
	for {
		s, err := callWithTimeout(ctx, u.app, c, (*client.Client).Cluster)
		why := ""
		if err == nil {
			why = restartBlocker(&s, only)
		}
		if err == nil && why == "" {
			next := nextOutdatedNode(&s, only)
			if next == nil {
				return u.finish(s.Upgrade)
			}
			name := cmp.Or(next.Name, next.ID)
			for _, d := range u.done {
				if d.ID == next.ID {
					return &hintError{
						err:  fmt.Errorf("%w: %s runs %s again, not %s", errUnhealthy, name, next.Program, d.To),
						hint: "its log says why; 'journalctl --unit cryptoserve' shows it on its machine",
					}
				}
			}
			var done wire.UpgradedNode
			done, err = callWithTimeout(ctx, u.app, c, withArg((*client.Client).UpgradeNode, wire.UpgradeNodeRequest{Node: next.ID, Interrupt: u.interrupt}))
			if err == nil {
				u.noteRestart(name, done)
			}
		}
		if err := u.pause(ctx, why, err); err != nil {
			return err
		}
	}
}

// restartBlocker returns the reason why no node can safely restart now, or "" if there is none. An unknown installed
// version blocks only if that node is selected for the upgrade.
func restartBlocker(s *wire.Cluster, only string) string {
	for i := range s.Members {
		m := &s.Members[i]
		name := cmp.Or(m.Name, m.ID)
		switch n := m.Now; {
		case n == nil:
		case !n.Reachable:
			return name + " does not answer; look at its machine: it may be sealed, and wait for 'cryptoserve unseal'"
		case !n.Healthy:
			return name + " is not well: " + n.Reason
		case !n.Voter:
			return name + " is still catching up"
		case n.LeaseMS == 0:
			return name + " has no lease yet"
		case m.Installed == "" && (only == "" || only == m.ID):
			return name + " does not say which program is installed; if it runs an older one, restart it on its machine"
		}
	}
	if s.Leader == "" {
		return "no node leads"
	}
	return ""
}

// nextOutdatedNode returns a node that is not running its installed version, or nil. The leader is chosen last.
func nextOutdatedNode(s *wire.Cluster, only string) (next *wire.ClusterMember) {
	for i := range s.Members {
		m := &s.Members[i]
		if m.Now == nil || m.Installed == m.Program || only != "" && m.ID != only {
			continue
		}
		if next == nil || next.ID == s.Leader {
			next = m
		}
	}
	return next
}

// upgradeLocal upgrades the node on this host.
func (u *upgrade) upgradeLocal(ctx context.Context, socket string) error {
	var before wire.State
	_ = callHostSocket(ctx, socket, http.MethodGet, "/state", nil, &before) // the next request reports a failure
	closed := before.State == wire.StateSealed || before.State == wire.StateUnprovisioned
	reached := false
	for {
		var done wire.UpgradedNode
		var state wire.State
		err := callHostSocket(ctx, socket, http.MethodPost, "/upgrade", wire.UpgradeNodeRequest{Interrupt: u.interrupt}, &done)
		if err == nil && done.From == done.To {
			err = callHostSocket(ctx, socket, http.MethodGet, "/state", nil, &state)
		}
		why := ""
		switch {
		case errors.Is(err, fs.ErrPermission):
			return &hintError{err: errors.New("the node of this machine cannot be asked"), hint: "run this as root, or as the user of the node"}
		case errors.Is(err, fs.ErrNotExist) && !reached:
			return &hintError{
				err: errors.New("no node from the package serves on this machine"),
				hint: "one that is stopped, or runs a previous version, changes over with 'systemctl restart cryptoserve'; for another machine " +
					"add the name of its node, or --all",
			}
		case err != nil:
		case done.From != done.To:
			if len(u.done) == 0 {
				u.noteRestart("the node", done)
			}
		case state.State == "operational" || state.State == "degraded":
			return u.finish("")
		case closed && state.State == before.State:
			return u.finish("the node is still " + state.State)
		default:
			why = "the node is " + state.State
			if len(state.Reasons) > 0 {
				why += ": " + state.Reasons[0].Detail
			}
		}
		reached = true
		if err := u.pause(ctx, why, err); err != nil {
			return err
		}
	}
}

// callHostSocket sends a request to the local node's Unix socket.
func callHostSocket(ctx context.Context, socket, method, path string, body, answer any) error {
	raw, err := json.Marshal(body)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://node"+path, bytes.NewReader(raw))
	if err != nil {
		return err
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Do(r)
	if err != nil {
		return &client.ConnectError{Server: socket, Err: err}
	}
	defer func() { _ = resp.Body.Close() }() // read-only
	if resp.StatusCode == http.StatusOK {
		return json.NewDecoder(resp.Body).Decode(answer)
	}
	var p wire.Problem
	if err := json.NewDecoder(resp.Body).Decode(&p); err != nil {
		return err
	}
	return &client.Error{Status: resp.StatusCode, Code: p.Code, Detail: p.Detail}
}

// noteRestart records and reports a node's restart.
func (u *upgrade) noteRestart(name string, done wire.UpgradedNode) {
	u.done, u.since, u.lastReason = append(u.done, done), time.Now(), ""
	u.lastProgress = u.since
	u.app.note("%s goes from %s to %s", stripControlChars(name), stripControlChars(done.From), stripControlChars(done.To))
}

// pause sleeps before the next poll. It returns an error if err is not transient or the upgrade has been blocked for
// longer than --wait.
func (u *upgrade) pause(ctx context.Context, why string, err error) error {
	if err != nil {
		refused, isRefused := errors.AsType[*client.Error](err)
		_, isAway := errors.AsType[*client.ConnectError](err)
		switch {
		case isRefused && refused.Status == http.StatusServiceUnavailable:
			why = refused.Detail
		case isAway:
			why = "the node that is asked does not answer"
		default:
			return err
		}
	}
	if why != "" && time.Since(u.since) > u.wait {
		return &hintError{err: fmt.Errorf("%w: %s", errUnhealthy, stripControlChars(why)), hint: "mend that, then run the same command again: it goes on with the nodes that are left"}
	}
	if why != "" && why != u.lastReason && time.Since(u.lastProgress) > progressInterval {
		u.lastReason, u.lastProgress = why, time.Now()
		u.app.note("waiting: %s", stripControlChars(why))
	}
	select {
	case <-time.After(time.Second/2 + rand.N(time.Second)): //nolint:gosec // jitter keeps concurrent upgrades out of lockstep
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// finish prints the upgraded nodes and any remaining step.
func (u *upgrade) finish(left string) error {
	if len(u.done) == 0 {
		u.app.note("nothing to do: what is installed runs")
	}
	if left != "" {
		u.app.note("%s", stripControlChars(left))
	}
	view := table{{"NODE", "FROM", "TO"}}
	for _, d := range u.done {
		view = append(view, []any{d.ID, d.From, d.To})
	}
	if len(u.done) == 0 {
		view, u.done = nil, []wire.UpgradedNode{}
	}
	return u.app.print(u.done, view)
}
