//go:build lifecycle

package lifecycletest

import (
	"slices"
	"syscall"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// useStandby adds a standby, rotates the master key and restores a backup while it replicates, switches over to it and
// back, and finally promotes it after the loss of all other nodes.
func useStandby(w *world) {
	primary, standby := w.members, w.join("--standby")
	w.start(standby)
	w.awaitStandby(standby)

	r := w.newRotation(clusterWide, w.oneIn(2))
	before := w.hsmObjects(primary[0], standby)
	w.beginRotation(r)
	w.awaitActivation(r)
	if w.deriveOnly { // the activation has not waited for the standby's copy
		w.replicateHSMObjects(before, primary[0], standby)
	}
	w.awaitRewrap() // waits for the standby
	w.checkInvariants()
	w.restore(w.pickReadableBackup())
	w.awaitStandby(standby)
	w.checkDigests()

	// An earlier site restore may have lost resident keys, which the standby's HSM then lacks too.
	lacksKeys := slices.ContainsFunc(w.model.versions, func(v *version) bool { return v.lost && v.state == live })
	if lacksKeys {
		w.operator("the switchover is rejected", func(c *client.Client) error {
			err := w.trySwitchOver(c, standby)
			if err == nil {
				w.t.Fatal("switched over to a standby that lacks a resident key")
			}
			return ignore(err, "conflict")
		})
	} else {
		w.switchOver(standby)
		encrypt(w)
		w.checkInvariants()
		w.members = append(slices.Clone(primary), standby)
		w.switchOver(primary...)
	}

	rotateContext(w)
	w.awaitStandby(standby)
	w.halt(syscall.SIGKILL, append(slices.Clone(primary), standby)...)
	w.note("promote %s", standby.name)
	args := []string{"cluster", "promote", "--config", standby.config, "--credential", w.credential, "--primary-is-fenced"}
	if lacksKeys {
		if w.wait(w.launch(standby, "", args...)) == nil {
			w.t.Fatal("promoted a standby that lacks a resident key without confirmation")
		}
		args = append(args, "--accept-missing-keys")
	}
	w.succeed(w.launch(standby, "", args...))
	w.members = []*node{standby}
	w.startAll()
	w.startHistory()
	w.writeSecret(standby, pick(w, tenants))
}

// switchOver makes the given nodes the only voters, and verifies that the previous voters have stopped serving.
func (w *world) switchOver(to ...*node) {
	previous := filter(w.members, func(n *node) bool { return !slices.Contains(to, n) })
	w.note("switch over to %s and %d more", to[0].name, len(to)-1)
	w.members = slices.Concat(previous, to) // a repeated request must reach whichever site serves
	w.operator("switch over", func(c *client.Client) error { return retryConflict(w.trySwitchOver(c, to...)) })
	w.members = to
	w.startAll()
	for _, n := range previous {
		_, err := n.client.WithToken(client.StaticToken(w.sessions[operatorTenant])).Contexts(w.ctx)
		if !hasCode(err, "stale-replica") {
			w.t.Fatalf("the demoted node %s answered with %v, want stale-replica", n.name, err)
		}
	}
}

func (w *world) trySwitchOver(c *client.Client, to ...*node) error {
	status, err := c.Cluster(w.ctx)
	if err != nil {
		return err
	}
	var ids []string
	for _, n := range to {
		ids = append(ids, memberOf(status, n).ID)
	}
	return c.SwitchOver(w.ctx, ids)
}

func memberOf(status wire.Cluster, n *node) wire.ClusterMember {
	return find(status.Members, func(m wire.ClusterMember) bool { return m.Name == n.name && m.Now != nil })
}

// awaitStandby waits until a standby has every master key and every write that was acknowledged before the call.
func (w *world) awaitStandby(n *node) {
	w.t.Helper()
	w.awaitMasterKeys(n.name+" has the master keys", func(list wire.MasterKeys) bool {
		return !slices.ContainsFunc(list.Generations, func(g wire.MasterKey) bool {
			holds := func(h wire.MasterKeyNode) bool { return h.Name == n.name && h.Holds }
			return g.ActiveAt != "" && g.RetiredAt == "" && !slices.ContainsFunc(g.Nodes, holds)
		})
	})
	var committed uint64
	w.operator(n.name+" has caught up", func(c *client.Client) error {
		status, err := c.Cluster(w.ctx)
		if err != nil {
			return err
		}
		if leader := find(status.Members, func(m wire.ClusterMember) bool { return m.ID == status.Leader }); committed == 0 &&
			leader.Now != nil {
			committed = leader.Now.Applied
		}
		if now := memberOf(status, n).Now; committed == 0 || now == nil || !now.Healthy || now.Applied < committed {
			return pending("%+v, want index %d", now, committed)
		}
		return nil
	})
}
