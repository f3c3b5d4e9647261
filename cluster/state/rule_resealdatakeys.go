package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// A derived data key survives the loss of every later master key, so it never moves by itself. Operators name the
// generations that may receive it (decideReseal), and the leader then proposes the sealed keys (resealKeys).

var (
	resealNotAllowed = rejection(fault.Conflict, "the data keys cannot be resealed, because the master keys or their "+
		"holders have changed; check 'cryptoserve cluster master-key' and repeat the request")
	resealMalformed = rejection(fault.Malformed, "the request to reseal data keys is incomplete")
)

// decideReseal records, rejects or approves the request to reseal a generation's data keys.
func decideReseal(txn *memdb.Txn, c command.RetireMasterKey) command.Outcome {
	by := first[entity.User](txn, tableUsers, indexID, c.By)
	if c.At <= 0 || by == nil || c.Abandon {
		return resealMalformed
	}

	masters := all[entity.MasterKey](txn, tableMasterKeys, indexID)
	pending := entity.PendingReseal(masters, c.Generation, c.ResealUnder, c.At)
	ofGeneration := func(r entity.ResealRequest) bool { return r.Generation == c.Generation }

	if c.Rejects != 0 {
		if pending == nil || pending.At != c.Rejects {
			return requestChanged
		}
		dropResealRequests(txn, ofGeneration)
		return accepted
	}

	unfit := func(target uint32) bool { return !mayReceiveDataKeys(txn, masterKeyOf(txn, target)) }
	if !superseded(txn, c.Generation) || slices.ContainsFunc(c.ResealUnder, unfit) {
		return resealNotAllowed
	}

	unapproved := slices.DeleteFunc(slices.Clone(c.ResealUnder), func(target uint32) bool {
		return masterKeyOf(txn, target).Reseals(c.Generation)
	})
	if len(unapproved) == 0 {
		return accepted
	}

	var asked *entity.User
	if pending != nil {
		asked = first[entity.User](txn, tableUsers, indexID, pending.By)
	}
	if !dualControl(txn, c.At).Satisfied(asked, by) {
		return recordResealRequest(txn, c, asked)
	}

	dropResealRequests(txn, ofGeneration)
	for _, target := range unapproved {
		replace(txn, tableMasterKeys, masterKeyOf(txn, target), func(n *entity.MasterKey) {
			n.ResealsFrom = append(slices.Clone(n.ResealsFrom), c.Generation)
			slices.Sort(n.ResealsFrom)
		})
	}
	return accepted
}

// recordResealRequest stores the first operator's request, unless another operator, asked, has made the same one.
func recordResealRequest(txn *memdb.Txn, c command.RetireMasterKey, asked *entity.User) command.Outcome {
	if asked != nil && asked.Active() {
		return requestChanged
	}

	dropResealRequests(txn, func(r entity.ResealRequest) bool { return r.Generation == c.Generation })

	request := entity.ResealRequest{Generation: c.Generation, Targets: c.ResealUnder, By: c.By, At: c.At}
	return replace(txn, tableMasterKeys, masterKeyOf(txn, slices.Max(c.ResealUnder)), func(n *entity.MasterKey) {
		n.ResealRequests = append(slices.Clone(n.ResealRequests), request)
	})
}

func dropResealRequests(txn *memdb.Txn, which func(entity.ResealRequest) bool) {
	for _, m := range all[entity.MasterKey](txn, tableMasterKeys, indexID) {
		if !slices.ContainsFunc(m.ResealRequests, which) {
			continue
		}

		var kept []entity.ResealRequest
		for _, r := range m.ResealRequests {
			if !which(r) {
				kept = append(kept, r)
			}
		}
		replace(txn, tableMasterKeys, m, func(n *entity.MasterKey) { n.ResealRequests = kept })
	}
}

// superseded reports whether a generation is still in the HSMs, but no longer protects new keys.
func superseded(txn *memdb.Txn, generation uint32) bool {
	if generation == 1 {
		return activeGeneration(txn, "") > 1
	}

	m := masterKeyOf(txn, generation)
	return m != nil && m.Live() && !protects(txn, m)
}

// mayReceiveDataKeys reports whether m, which may be nil, is active and survives a promotion or a custodian recovery.
func mayReceiveDataKeys(txn *memdb.Txn, m *entity.MasterKey) bool {
	return m != nil && protects(txn, m) && m.HeldEverywhere(activeMembers(txn), custodiansOf(txn))
}

// resealSources returns the generations from which a tenant's data keys may move now.
func resealSources(txn *memdb.Txn, tenant string) []uint32 {
	target := masterKeyOf(txn, activeGeneration(txn, tenant))
	if !mayReceiveDataKeys(txn, target) {
		return nil
	}

	ineligible := func(generation uint32) bool { return !superseded(txn, generation) }
	return slices.DeleteFunc(slices.Clone(target.ResealsFrom), ineligible)
}

// dataKeyOf returns the version that k identifies if its key comes from a derivation, and otherwise nil.
func dataKeyOf(txn *memdb.Txn, k *command.ResealedKey) *keys.Version {
	if k.Of != command.InVersion || !since8(txn) {
		return nil
	}

	if v := versionOf(txn, k.Tenant, k.ID); v != nil && v.FromDerivation() {
		return v
	}
	return nil
}

// mayResealDataKey reports whether a version may take a sealed copy of its keys.
func mayResealDataKey(txn *memdb.Txn, v *keys.Version, sealed []byte) bool {
	target, body := keys.SealedUnder(sealed)
	holdsBothKeys := len(body) == seal.Overhead+keys.HMACKeyBytes+int(v.Bits)/8
	requested := slices.Contains(resealSources(txn, v.Tenant), v.MasterKey())
	return holdsBothKeys && requested && target == activeGeneration(txn, v.Tenant)
}
