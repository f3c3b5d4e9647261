package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func masterNeeds(txn *memdb.Txn, at int64) map[uint32]map[keys.Need]int {
	found := map[uint32]map[keys.Need]int{}
	count := func(generation uint32, need keys.Need, n int) {
		if found[generation] == nil {
			found[generation] = map[keys.Need]int{}
		}
		found[generation][need] += n
	}

	for _, t := range tables {
		t.countNeeds(txn, at, count)
	}
	return found
}

// needCounter records that n records depend on a master key generation.
type needCounter func(generation uint32, need keys.Need, n int)

// one counts a record that has no key state.
func (count needCounter) one(generation uint32, what string) {
	count(generation, keys.Need{What: what}, 1)
}

// sealed counts a sealed key, unless it is empty.
func (count needCounter) sealed(key []byte, what string, state keys.State) {
	if len(key) > 0 {
		generation, _ := keys.SealedUnder(key)
		count(generation, keys.Need{What: what, State: state}, 1)
	}
}

// wrapped counts a key that an HSM wrapped, unless it is empty.
func (count needCounter) wrapped(key []byte, what string, state keys.State) {
	if len(key) > 0 {
		generation, _ := keys.WrappedUnder(key)
		count(generation, keys.Need{What: what, State: state}, 1)
	}
}

func (k *recordKind[R]) countNeeds(txn *memdb.Txn, at int64, count needCounter) {
	switch m := k.material; {
	case m == nil:
	case m.totalNeeds != nil:
		m.totalNeeds(txn, count)
	case m.needs != nil:
		for record := range allRecords(txn, k.name) {
			r := record.(*R)
			expired := m.expiry != nil && m.expiry(r) < at
			if !expired {
				m.needs(r, count)
			}
		}
	}
}

func (k *recordKind[R]) generationsOf(record any) (generations []uint32) {
	if k.material == nil || k.material.needs == nil {
		return nil
	}

	k.material.needs(record.(*R), func(generation uint32, need keys.Need, _ int) {
		if need.LostWithMasterKey() {
			generations = append(generations, generation)
		}
	})

	slices.Sort(generations)
	return slices.Compact(generations)
}

// countDiskNeeds counts the master key generations under which the members' disks are encrypted.
func countDiskNeeds(txn *memdb.Txn, count needCounter) {
	later := all[entity.MasterKey](txn, tableMasterKeys, indexID)
	for _, member := range activeMembers(txn) {
		count(1, keys.Need{What: keys.NeedStorage}, 1)

		// After a rotation, each node re-encrypts its disk under the cluster's new master key. Until it finishes, a
		// node may need the last generation that it completed and every later one.
		for _, m := range slices.Backward(later) {
			if m.Tenant != "" {
				continue
			}

			if m.ActiveAt != 0 && m.RetiredAt == 0 {
				count(m.Generation, keys.Need{What: keys.NeedDisk}, 1)
			}
			if h := m.Holder(member.ID); h != nil && h.Covers {
				break
			}
		}
	}
}
