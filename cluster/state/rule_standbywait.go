package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var standbyLacksMasterKey = rejection(fault.Conflict, "a standby does not have the master key yet")

// awaitsStandby reports whether existing records must not depend on a master key generation yet. Proposers check this
// too, but a standby can join or lose the generation before their command is applied.
func awaitsStandby(txn *memdb.Txn, generation uint32) bool {
	return since5(txn) && len(masterKeyOf(txn, generation).AwaitedStandbys(activeMembers(txn))) > 0
}

// resealKeys is replaceSealedKeys, but rejects the command while a standby lacks a generation that it uses.
func resealKeys(txn *memdb.Txn, c command.ResealKeys) command.Outcome {
	checked := uint32(1)
	for _, k := range c.Keys {
		generation, _ := keys.SealedUnder(k.Sealed)
		if generation != checked && awaitsStandby(txn, generation) {
			return standbyLacksMasterKey
		}
		checked = generation
	}

	return replaceSealedKeys(txn, c)
}

// waiveStandbys ends the wait for those of the named standbys that a master key generation still awaits.
func waiveStandbys(txn *memdb.Txn, c command.WaiveStandbys) command.Outcome {
	m := masterKeyOf(txn, c.Generation)
	if m == nil || !m.Live() {
		return masterKeyNotFound
	}

	waived := slices.Clone(m.WaivedStandbys)
	for _, standby := range m.AwaitedStandbys(activeMembers(txn)) {
		if slices.Contains(c.Standbys, standby.ID) {
			waived = append(waived, standby.ID)
		}
	}
	slices.Sort(waived)

	return replace(txn, tableMasterKeys, m, func(n *entity.MasterKey) { n.WaivedStandbys = waived })
}
