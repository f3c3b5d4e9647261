//go:build lifecycle && compat

package lifecycletest

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/hsm"
)

// TestCompatResealAndRetire takes a master key of an upgraded cluster out of service under traffic. Everything that
// clients got from the release must then survive each kind of recovery.
func TestCompatResealAndRetire(t *testing.T) {
	t.Parallel()
	eachProfile(t, 3, func(r *resealing) {
		standby := r.addStandby()
		r.createData()
		r.upgrade()

		stopTraffic := r.startTraffic()
		r.rotateAndRehearse()
		r.reseal(1, 2)
		r.awaitResealed(1, 2)
		r.releaseSecondGeneration()
		r.retire(2, wire.RetireMasterKeyRequest{LoseBackups: true})
		stopTraffic()

		backUp(r.world)
		after := r.backups[len(r.backups)-1]

		r.halt(syscall.SIGTERM, r.allNodes()...) // SoftHSM2 does not tolerate concurrent logins
		for _, n := range r.allNodes() {
			r.checkGenerations(n, map[uint32]bool{1: true, 2: false, 3: true})
		}

		r.start(standby)
		r.startAll()
		r.checkData("a restart")

		r.members = append(r.members, r.join())
		r.startAll()
		r.checkData("a join")
		r.awaitStandby(standby)
		r.checkDigests()

		r.promoteStandby()
		r.checkData("a promotion")

		r.rebuildSite(after, func(n *node) { r.cloneHSM(standby.dir, n.dir) })
		r.checkData("a site restore")

		r.rebuildSite(after, func(n *node) { r.recoverMasterKeys(n, after) })
		r.checkData("a custodian recovery")
	})
}

// TestCompatResealOutlivesItsLeader kills the leader after the first of several batches. The next leader must finish the
// work without another request.
func TestCompatResealOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	const (
		versions  = 1200 // about three batches
		batchDone = "re-encrypted stored keys"
	)

	r := newResealing(t, scenario{nodes: 3})
	r.createData()
	r.upgrade()
	r.keepVersions(versions)
	before, during := r.keepDoomed("destroyed-before"), r.keepDoomed("destroyed-during")
	r.destroyData(before)
	r.rotateAndRehearse()

	leader := r.leader()
	batches := func() int { return strings.Count(leader.server.Output.String(), batchDone) }
	earlier := batches()
	r.reseal(2)
	for deadline := time.Now().Add(*patience); batches() == earlier; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s has resealed nothing", leader.name)
		}
	}

	r.halt(syscall.SIGKILL, leader)
	t.Logf("%d data keys were left after the kill", dataKeys(r.masterKeys(), 2))
	r.destroyData(during)
	r.awaitResealed(2)

	r.startAll()
	r.releaseSecondGeneration()
	r.retire(2, wire.RetireMasterKeyRequest{LoseBackups: true})
	r.restart()
	r.checkData("the leader's death")
	r.checkDigests()
}

// TestCompatResealTargetIsLost loses the master key under which every data key was resealed. A backup from before the
// rotation must bring them back, in place and on a new site.
func TestCompatResealTargetIsLost(t *testing.T) {
	t.Parallel()
	eachProfile(t, 1, func(r *resealing) {
		r.createData()
		r.upgrade()
		beforeBackup := r.keepDoomed("destroyed-before-backup")
		beforeReseal := r.keepDoomed("destroyed-before-reseal")
		afterReseal := r.keepDoomed("destroyed-after-reseal")

		r.destroyData(beforeBackup)
		backUp(r.world)
		old := r.backups[0]

		r.destroyData(beforeReseal)
		r.rotateAndRehearse()
		r.reseal(1, 2)
		r.awaitResealed(1, 2)
		r.destroyData(afterReseal)

		// The node must keep running, because its data directory is encrypted under the lost key.
		n := r.members[0]
		r.deleteHSMObject(n, hsm.LabelOf(hsm.LabelMaster, 3))
		r.eventually("the status reports the lost master key", func() error { return r.reportsFault(n) })
		replacement := r.newRotation(clusterWide, false)
		r.beginRotation(replacement)
		r.awaitActivation(replacement)
		r.retire(3, wire.RetireMasterKeyRequest{Abandon: true})

		r.operator("restore "+old.id, func(c *client.Client) error {
			return errOf(c.RestoreBackup(r.ctx, old.id, r.restoreRequest(old)))
		})
		r.restart()
		r.checkData("an in-place restore")

		// A site restore returns to the state of its backup, which knows only of the first destruction.
		beforeReseal.destroyed, afterReseal.destroyed = false, false
		r.rebuildSite(old, func(host *node) { r.cloneHSM(n.dir, host.dir) })
		r.checkData("a site restore")
	})
}
