package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// firstRestartWait is the default of --wait before the first restart. It outlasts an election.
const firstRestartWait = 10 * time.Second

// restart is a rolling restart. A node counts as restarted when its process ID differs from the one that it had at the
// start, so a lost response neither skips a node nor restarts it twice.
type restart struct {
	rollout

	nodeWait time.Duration   // the value of --wait once a node has been restarted
	pending  []restartTarget // nil until the nodes are selected
	current  string          // ID of the node that has acknowledged its restart, or ""
	done     []restartTarget
}

// restartTarget is a node to restart.
type restartTarget struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	process string // ID of the process to replace
}

func (a *app) clusterRestartCommand() *cobra.Command {
	r := restart{rollout: rollout{app: a, name: "restart", resume: "run the same command again"}}
	cmd := &cobra.Command{
		Use: "restart [NODE...]", Short: "Restart nodes one at a time without interrupting service",
		Long: `Restart every node, or each NODE (a name or ID), one at a time: standbys first, then
followers, then the leader. A node transfers leadership and finishes in-flight requests
before it restarts, and the next node waits until the new process serves.

A node does not restart if the cluster cannot keep serving without it, if its configuration
file is invalid, or if another version is installed on its host. To change the version, use
'cryptoserve upgrade'.`,
		Example: `  cryptoserve cluster restart
  cryptoserve cluster restart node-2 node-3`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(args, "") {
				return commandUsageError(cmd, "NODE must not be empty")
			}
			if r.nodeWait = r.wait; !cmd.Flags().Changed("wait") {
				r.wait = firstRestartWait
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			ids := make([]string, len(args))
			for i, name := range args {
				if ids[i], err = callWithTimeout(cmd.Context(), a, c, withArg(memberID, name)); err != nil {
					return err
				}
			}
			return r.run(cmd.Context(), c, ids)
		},
	}
	r.addFlags(cmd)
	return cmd
}

// run restarts the nodes with the given IDs, or every node if there are none.
func (r *restart) run(ctx context.Context, c *client.Client, ids []string) error {
	r.progressed()
	for {
		why, err := r.step(ctx, c, ids)
		if r.pending != nil && len(r.pending) == 0 {
			break
		}
		if err := r.pause(ctx, why, err); err != nil {
			if len(r.done) > 0 || r.current != "" {
				r.app.note("not restarted, or not serving yet: %s", r.remaining())
			}
			return err
		}
	}
	view := table{{"NODE", "NAME", "STATE"}}
	for _, t := range r.done {
		view = append(view, []any{t.ID, t.Name, "restarted"})
	}
	return r.app.print(r.done, view)
}

// step reads the cluster status and restarts the next node if the previous one serves. It returns what it waits for.
func (r *restart) step(ctx context.Context, c *client.Client, ids []string) (why string, _ error) {
	s, err := callWithTimeout(ctx, r.app, c, (*client.Client).Cluster)
	if err != nil {
		return "", err
	}
	members := activeMembersByID(&s)
	if r.pending == nil {
		if why, err := r.selectNodes(members, ids); why != "" || err != nil {
			return why, err
		}
	}
	if why := r.awaitRestarted(members); why != "" || len(r.pending) == 0 {
		return why, nil
	}
	next := slices.MinFunc(r.pending, func(a, b restartTarget) int {
		return restartOrder(members[a.ID], s.Leader) - restartOrder(members[b.ID], s.Leader)
	})
	request := wire.RestartNodeRequest{Node: next.ID, Interrupt: r.interrupt}
	if _, err := callWithTimeout(ctx, r.app, c, withArg((*client.Client).RestartNode, request)); err != nil {
		return "", fmt.Errorf("cannot restart %s: %w", stripControlChars(next.Name), err)
	}
	r.current, r.wait = next.ID, r.nodeWait
	r.progressed()
	r.app.note("restarting %s", stripControlChars(next.Name))
	return "", nil
}

// activeMembersByID returns the active members. It adds the responding node if that has no cluster port and therefore
// no member record.
func activeMembersByID(s *wire.Cluster) map[string]*wire.ClusterMember {
	members := map[string]*wire.ClusterMember{}
	for i := range s.Members {
		if m := &s.Members[i]; m.Now != nil {
			members[m.ID] = m
		}
	}
	if len(s.Members) == 0 {
		members[s.Node] = &wire.ClusterMember{
			ID: s.Node, Process: s.Process, Token: &wire.MemberToken{},
			Now: &wire.MemberState{Reachable: true, Healthy: true, Voter: true},
		}
	}
	return members
}

// selectNodes sets r.pending once every selected node has reported its process.
func (r *restart) selectNodes(members map[string]*wire.ClusterMember, ids []string) (why string, _ error) {
	all := len(ids) == 0
	if all {
		ids = slices.Collect(maps.Keys(members))
	}
	var targets []restartTarget
	var skipped []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		m := members[id]
		if m == nil {
			return "", &hintError{
				err: fmt.Errorf("%q is not an active node", id), hint: "see 'cryptoserve cluster status'",
			}
		}
		name := cmp.Or(m.Name, m.ID)
		switch {
		case m.Process != nil:
			targets = append(targets, restartTarget{ID: id, Name: name, process: m.Process.ID})
		case m.Token != nil: // the node has responded
			return "", &hintError{
				err: errors.New(stripControlChars(name) + ", or the node that responded, runs an older version " +
					"that does not support this command; no node was restarted"),
				hint: "run 'cryptoserve upgrade --all', or 'systemctl restart cryptoserve' on one host at a time",
			}
		case all && m.Standby:
			skipped = append(skipped, name)
		default:
			return unreachableNode(name), nil
		}
	}
	for _, name := range skipped {
		r.app.note("WARNING: standby %s is unreachable and is not restarted", stripControlChars(name))
	}
	r.pending = targets
	return "", nil
}

// awaitRestarted moves the nodes whose new process serves to r.done. It returns why the next node must wait, or "".
func (r *restart) awaitRestarted(members map[string]*wire.ClusterMember) (why string) {
	for _, t := range slices.Clone(r.pending) {
		switch m := members[t.ID]; {
		case m == nil:
			why = t.Name + " is no longer a member"
		case m.Process == nil || !m.Now.Reachable:
			why = unreachableNode(t.Name)
		case m.Process.ID == t.process:
			if t.ID == r.current {
				why = t.Name + " has not stopped yet"
			}
		case !m.Now.Healthy:
			why = t.Name + " is unhealthy: " + m.Now.Reason
		case !m.Standby && (!m.Process.Ready || !m.Now.Voter):
			why = t.Name + " does not serve yet"
		default:
			r.pending = slices.DeleteFunc(r.pending, func(p restartTarget) bool { return p == t })
			r.done, r.wait = append(r.done, t), r.nodeWait
			r.progressed()
			r.app.note("%s is running again", stripControlChars(t.Name))
			r.resume = "run 'cryptoserve cluster restart " + r.remaining() + "'"
		}
	}
	return why
}

// restartOrder ranks standbys first and the leader last. An unhealthy voter precedes the healthy ones, which the
// cluster may be unable to spare until then.
func restartOrder(m *wire.ClusterMember, leader string) int {
	return slices.Index([]bool{m.Standby, !m.Now.Healthy, m.ID != leader, true}, true)
}

// remaining returns the names of the pending nodes as command arguments.
func (r *restart) remaining() string {
	names := make([]string, len(r.pending))
	for i, t := range r.pending {
		names[i] = stripControlChars(t.Name)
	}
	return strings.Join(names, " ")
}

func unreachableNode(name string) string {
	return name + " is unreachable; check its host, and run 'cryptoserve unseal' there if it is sealed"
}
