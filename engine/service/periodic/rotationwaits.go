package periodic

import (
	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
)

// An unattended rotation waits while it could lose data. It is not a failed task, whose retry delay would also postpone a
// rotation after an incident.

// rotationWait is what a rotation waits for.
type rotationWait int

const (
	forBackup rotationWait = iota
	forUpgrade
	forRequest
	rotationWaitCauses
)

// rotationWaits counts the waiting rotations by cause.
type rotationWaits [rotationWaitCauses]int

var lookupsAwaitUpgrade = loss.Risks{{
	Evidence: "a default schedule would change lookups, which only cluster protocol version 9 can keep on their key version",
	SafeWay:  "finalize the upgrade",
}}

var lookupsAwaitRequest = loss.Risks{{
	Evidence: "named keys began to serve lookups before --rotate-keys reached them, and a new version would change their MACs",
	SafeWay:  "rotate each with 'cryptoserve key rotate NAME' (see operate/key-rotation.md#keys-that-serve-lookups)",
}}

// awaitsBackup reports whether a rotation by age waits because the new version might reach no backup, and counts it.
func (k *rotationCheck) awaitsBackup() bool {
	waits := len(k.backupRisks()) > 0
	if waits {
		k.horizon.waiting[forBackup]++
	}
	return waits
}

// awaitsUpgrade reports whether a context's rotation by age waits because it would change a lookup, and counts it.
func (k *rotationCheck) awaitsUpgrade(c *entity.Context) bool {
	waits := !k.keepsLookups && c.HasDefaultSchedule() &&
		contexts.HasLookups(k.view, c, k.round.clock.Earliest(), k.round.service.base.Guard.Jumps())
	if waits {
		k.horizon.waiting[forUpgrade]++
	}
	return waits
}

// awaitsRequest reports whether a master key rotation leaves a named key to a user because of its lookups, and counts it.
// Unlike a context, a named key cannot keep them on a replaced version.
func (k *rotationCheck) awaitsRequest(active *keys.Version) bool {
	waits := k.round.service.base.MasterKeySparesLookups(k.view, active, active)
	if waits {
		k.horizon.waiting[forRequest]++
	}
	return waits
}

// risks returns why rotations wait for a cause.
func (k *rotationCheck) risks(cause rotationWait) loss.Risks {
	switch cause {
	case forUpgrade:
		return lookupsAwaitUpgrade
	case forRequest:
		return lookupsAwaitRequest
	default:
		return k.backupRisks()
	}
}

// reportWaits adds a tenant's waiting rotations to the backlog, and logs each cause that the previous round did not have.
func (r *taskRound) reportWaits(waits rotationWaits, k *rotationCheck) {
	previous := r.service.tasks.latest.Load()
	for cause, count := range waits {
		if count == 0 {
			continue
		}

		firstInRound := r.waitingRotations[cause] == 0
		r.waitingRotations[cause] += count
		if !firstInRound {
			continue
		}

		risks := k.risks(rotationWait(cause))
		r.rotationRisks = append(r.rotationRisks, risks...)
		if previous == nil || previous.waitingRotations[cause] == 0 {
			r.service.log.Warn("key rotations wait, because data could be lost", "reason", risks.String())
		}
	}
}

func (w rotationWaits) total() int { return w[forBackup] + w[forUpgrade] + w[forRequest] }
