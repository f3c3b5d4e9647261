//go:build lifecycle

package lifecycletest

import (
	"strings"
	"syscall"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/engine/sys/seam"
)

func killServingNodeInRestore(w *world) {
	n := pick(w, w.members)
	w.interruptRestore(n, n)
}

// killLeaderInRestore kills the leader while a follower serves a restore.
func killLeaderInRestore(w *world) {
	leader := w.leader()
	w.interruptRestore(pick(w, filter(w.members, func(n *node) bool { return n != leader })), leader)
}

func (w *world) leader() (leader *node) {
	w.operator("find the leader", func(c *client.Client) error {
		status, err := c.Cluster(w.ctx)
		leader = find(w.members, func(n *node) bool { return memberOf(status, n).ID == status.Leader })
		if err == nil && leader == nil {
			return errPending
		}
		return err
	})
	return leader
}

// interruptRestore kills a node around one of the log commands of a restore. The restore may then have done nothing, a
// part or everything, and its response does not matter. In each case the nodes must agree, and repeating the restore must
// have the result of an uninterrupted one.
func (w *world) interruptRestore(serving, victim *node) {
	b := w.pickReadableBackup()
	w.issueCredential() // it is newer than the backup, so the restore has a record to change
	w.awaitApplied(serving, operatorTenant)
	command, delay := 1+w.choose(3), time.Duration(w.choose(4))*seam.RestorePause/3
	w.note("restore %s on %s until %v after the announcement of command %d", b.id, serving.name, delay, command)

	announced := func() int { return strings.Count(serving.server.Output.String(), seam.RestoreMarker) }
	c, request := serving.client.WithToken(client.StaticToken(w.sessions[operatorTenant])), w.restoreRequest(b)
	want, done := announced()+command, make(chan error, 1)
	go func() { done <- errOf(c.RestoreBackup(w.ctx, b.id, request)) }()
	for announced() < want && len(done) == 0 { // the client's timeout ends the wait
		time.Sleep(seam.RestorePause / 10)
	}
	time.Sleep(delay)
	w.halt(syscall.SIGKILL, victim)
	w.note("the restore returned: %v", <-done)

	w.startAll()
	w.checkDigests()
	w.restore(b)
}
