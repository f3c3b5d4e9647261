//go:build lifecycle

package lifecycletest

import (
	"encoding/binary"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/hsm"
)

func stopNodes(w *world) { w.haltSome(syscall.SIGTERM) }
func killNodes(w *world) { w.haltSome(syscall.SIGKILL) }

// haltSome restarts the whole cluster, or leaves one of three nodes stopped for the following steps.
func (w *world) haltSome(signal syscall.Signal) {
	if len(w.members) > 1 && !w.oneIn(3) {
		w.halt(signal, pick(w, w.members))
		return
	}
	w.halt(signal, w.members...)
	w.startAll()
}

// shutDownCluster stops the cluster as for planned maintenance. Any quorum must then serve again.
func shutDownCluster(w *world) {
	for _, n := range w.members {
		n.server.mayExit = true
	}
	var stopping []wire.StoppedNode
	w.eventually("shut down the cluster", func() error {
		if slices.ContainsFunc(w.members, func(n *node) bool { return n.server.Exited() }) {
			return nil // the response was lost
		}
		return w.withSession(w.entryNode(), operatorTenant, func(c *client.Client) (err error) {
			stopping, err = c.ShutdownCluster(w.ctx)
			return err
		})
	})
	var absent *node
	if len(filter(stopping, func(n wire.StoppedNode) bool { return n.Reason == "" })) == len(w.members) {
		for _, n := range w.members {
			w.succeed(n.server)
		}
		absent = pick(w, w.members)
	}
	w.halt(syscall.SIGTERM, w.members...)
	for _, n := range w.members {
		if n != absent {
			w.start(n)
		}
	}
}

// replaceNode removes a node and joins a new one.
func replaceNode(w *world) {
	n := pick(w, w.members)
	w.halt(syscall.SIGKILL, n)
	w.removeNode(n)
	w.growCluster()
}

const day = 24 * time.Hour

// jumpClock runs the periodic tasks with a wrong clock, on one node or on all, and then corrects the clock.
func jumpClock(w *world) {
	if len(w.model.versionsIn(scheduled)) == 0 {
		scheduleDestruction(w)
	}
	offset := pick(w, []time.Duration{400 * day, 40 * day, 2 * time.Hour, -2 * time.Hour})
	nodes, restart := w.members, w.oneIn(2)
	if !restart && w.oneIn(2) {
		nodes = []*node{pick(w, w.members)}
	}
	jump := func(offset time.Duration) {
		if restart {
			w.halt(syscall.SIGTERM, nodes...)
		}
		for _, n := range nodes {
			w.note("set the clock of %s to %+.0f hours", n.name, offset.Hours())
			w.setClock(n, offset)
		}
		if restart {
			w.startAll()
		}
	}
	jump(offset)
	w.awaitRound()
	if len(nodes) == len(w.members) { // leave records with wrong timestamps
		clear(w.appTokens)
		pick(w, []func(*world){backUp, rotateContext, rotateClusterMasterKey})(w)
	}
	jump(0)
	clear(w.appTokens)
	for _, n := range w.members {
		n.http.CloseIdleConnections() // clients must accept the certificate that the node has now
	}
	w.startAll()
}

// setClock sets the offset of a node's wall clock. It writes in place, because a running daemon has mapped the file.
func (w *world) setClock(n *node, offset time.Duration) {
	file, err := os.OpenFile(n.clockFile, os.O_WRONLY|os.O_CREATE, 0o600)
	w.must(err)
	defer file.Close()
	w.must(binary.Write(file, binary.NativeEndian, int64(offset/time.Second)))
	n.clockOffset.Store(int64(offset))
}

// interruptHSM makes the HSM of a node fail until the node reports it. The node must then recover without a restart.
func interruptHSM(w *world) {
	n := pick(w, w.members)
	code := pick(w, []uint{pkcs11.CKR_DEVICE_ERROR, pkcs11.CKR_DEVICE_REMOVED, pkcs11.CKR_GENERAL_ERROR})
	w.failHSM(n, code, "C_SignInit", "C_UnwrapKey", "C_GenerateRandom")
	w.eventually("status reports the HSM outage", func() error { return w.reportsFault(n) })
	w.awaitRound()
	w.repairHSM(n)
	w.eventually("the HSM recovers", func() error {
		if w.reportsFault(n) == nil {
			return pending("%s", w.describe(n))
		}
		return nil
	})
}

// failRotation requests a rotation while a PKCS#11 function fails. The rotation must be rejected, finish, or appear in
// the status. It is then canceled, or must finish after the repair.
func failRotation(w *world) {
	r := w.newRotation(pick(w, []string{clusterWide, otherTenant}), w.oneIn(2))
	function := "C_GenerateKey"
	if !w.deriveOnly && w.oneIn(2) {
		function = pick(w, []string{"C_GenerateKeyPair", "C_WrapKey", "C_UnwrapKey"})
	}
	for _, n := range w.members {
		w.failHSM(n, pkcs11.CKR_DEVICE_MEMORY, function)
	}
	w.operator("rotate the master key", func(c *client.Client) error {
		return ignore(errOf(c.RotateMasterKey(w.ctx, r.request)), "conflict", "hsm-unavailable")
	})
	w.awaitMasterKeys("status reports the stalled rotation", func(list wire.MasterKeys) bool {
		reports := func(n *node) bool { return w.reportsFault(n) == nil }
		return newest(list).Generation == r.after || newest(list).Protects || slices.ContainsFunc(w.members, reports)
	})
	cancel := function == "C_GenerateKey" && w.oneIn(2)
	if cancel {
		w.note("cancel the rotation")
		w.operator("cancel the rotation", func(c *client.Client) error {
			return ignore(errOf(c.CancelRotation(w.ctx)), "conflict")
		})
		w.awaitMasterKeys("the rotation is canceled", func(list wire.MasterKeys) bool {
			return newest(list).Generation == r.after
		})
	}
	for _, n := range w.members {
		w.repairHSM(n)
	}
	if !cancel {
		w.beginRotation(r)
		w.finishRotation(r)
	}
}

// loseMasterKey deletes a master key from the HSM of a running node. Cached keys still work, but a restart would lose
// data, so the node must report the loss or fetch the key from a peer.
func loseMasterKey(w *world) {
	n := pick(w, w.members)
	generations := masterKeysOf(w.masterKeys(), inUse).missingFrom(nil)
	slices.Reverse(generations)
	intact, objects := w.copyHSM(n), len(w.hsmObjects(n))
	w.deleteHSMObject(n, hsm.LabelOf(hsm.LabelMaster, pick(w, generations)))
	w.eventually("status reports the lost master key", func() error {
		if len(w.hsmObjects(n)) >= objects {
			return nil
		}
		return w.reportsFault(n)
	})
	w.halt(syscall.SIGKILL, n)
	w.note("replace the HSM of %s with %s", n.name, intact.name)
	w.cloneHSM(intact.dir, n.dir)
	w.startAll()
}
