package state

import (
	"crypto/sha256"
	"iter"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// replaceSealedKeys replaces stored keys with copies that the proposer encrypted under a newer master key. It skips
// keys that have changed since the proposer read them.
func replaceSealedKeys(txn *memdb.Txn, c command.ResealKeys) command.Outcome {
	if c.At <= 0 {
		return rejection(fault.Malformed, "the keys were sealed anew at no time")
	}

	var change []func()
	left := map[uint32]bool{}
	for _, k := range c.Keys {
		if v := dataKeyOf(txn, &k); v != nil {
			if sha256.Sum256(v.Sealed) != k.Was {
				continue
			}
			if !mayResealDataKey(txn, v, k.Sealed) {
				return resealNotAllowed
			}

			change = append(change, func() {
				amend(txn, tableVersions, v, func(n *keys.Version) { n.TakeForm(v.WithResealedKey(k.Sealed)) })
			})
			left[v.MasterKey()] = true
			continue
		}

		now, set := sealedKeyField(txn, &k)
		if set == nil || sha256.Sum256(now) != k.Was {
			continue
		}

		before, old := keys.SealedUnder(now)
		after, next := keys.SealedUnder(k.Sealed)
		if after <= before || !mayProtect(txn, k.Tenant, after) || len(next) != len(old) {
			return rejection(fault.Malformed, "a key is not sealed under a later master key that every node has and that is for its tenant")
		}

		change = append(change, set)
		left[before] = true
	}

	for _, set := range change {
		set()
	}

	for _, m := range all[entity.MasterKey](txn, tableMasterKeys, indexID) {
		if left[m.Generation] {
			replace(txn, tableMasterKeys, m, func(n *entity.MasterKey) { n.LeftAt = max(n.LeftAt, c.At) })
		}
	}
	return accepted
}

// sealedKeyField returns the encrypted key that is currently stored in the record identified by k, and a function that
// replaces it with k.Sealed. Both are nil if the record does not exist.
func sealedKeyField(txn *memdb.Txn, k *command.ResealedKey) (now []byte, set func()) {
	for _, t := range tables {
		now, set = t.sealedField(txn, k)
		if set != nil {
			return now, set
		}
	}
	return nil, nil
}

// resealing declares the field of a record that is re-encrypted after a master key rotation.
type resealing[R any] struct {
	// in and id identify the record in a command.ResealedKey. find is the inverse of id, and returns nil unless the
	// tenant has such a record with a sealed key.
	in    command.SealedIn
	id    func(*R) string
	find  func(txn *memdb.Txn, tenant, id string) *R
	field func(*R) *[]byte
	// candidates iterates over a tenant's records. It may omit those under a generation that is not due.
	candidates func(t *TenantView, due func(generation uint32) bool) iter.Seq[*R]
	// prepare, if not nil, updates other fields of the record's copy before the sealed key is replaced.
	prepare func(txn *memdb.Txn, next *R)
}

func (k *recordKind[R]) resealedIn() command.SealedIn {
	if k.material == nil || k.material.reseal == nil {
		return 0
	}
	return k.material.reseal.in
}

func (k *recordKind[R]) sealedField(txn *memdb.Txn, key *command.ResealedKey) (now []byte, set func()) {
	if in := k.resealedIn(); in == 0 || in != key.Of {
		return nil, nil
	}

	s := k.material.reseal
	r := s.find(txn, key.Tenant, key.ID)
	if r == nil {
		return nil, nil
	}

	return *s.field(r), func() {
		amend(txn, k.name, r, func(n *R) {
			if s.prepare != nil {
				s.prepare(txn, n)
			}
			*s.field(n) = key.Sealed
		})
	}
}

func (k *recordKind[R]) sealedKeys(t *TenantView, due func(uint32) bool, yield func(any, command.ResealedKey) bool) bool {
	if k.resealedIn() == 0 {
		return true
	}

	s := k.material.reseal
	for r := range s.candidates(t, due) {
		sealed := *s.field(r)
		if generation, _ := keys.SealedUnder(sealed); len(sealed) == 0 || !due(generation) {
			continue
		}
		if !yield(r, command.ResealedKey{Of: s.in, Tenant: t.id, ID: s.id(r), Sealed: sealed}) {
			return false
		}
	}
	return true
}

// ResealedKinds returns an empty record of each kind that SealedKeys can yield, so that callers can test their coverage.
func ResealedKinds() (records []any) {
	for _, t := range tables {
		if t.resealedIn() != 0 {
			records = append(records, t.newRecord())
		}
	}
	return records
}
