package state

import (
	"iter"
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// objectNameIndexer indexes KMIP objects by tenant, store and each of the names that a function returns.
type objectNameIndexer struct {
	names func(*entity.Secret) []entity.ObjectName
}

// FromObject returns the index keys of a secret.
func (x objectNameIndexer) FromObject(record any) (bool, [][]byte, error) {
	s, _ := record.(*entity.Secret)
	var keys [][]byte
	for _, name := range x.names(s) {
		keys = append(keys, []byte(s.Tenant+"\x00"+s.Store+"\x00"+name.Value+"\x00"))
	}
	return len(keys) > 0, keys, nil
}

// FromArgs returns the index key made of a tenant, a store and a name.
func (objectNameIndexer) FromArgs(args ...any) ([]byte, error) {
	return indexer[entity.Secret]{}.FromArgs(args...)
}

// liveNames returns the names that a secret holds. It holds none if it is nil, not a KMIP object or destroyed.
func liveNames(s *entity.Secret) []entity.ObjectName {
	if s == nil || s.KMIP == nil || s.KMIP.Destroyed() {
		return nil
	}
	return s.KMIP.Names
}

// formerNames returns the names of a KMIP object that is destroyed, but not erased.
func formerNames(s *entity.Secret) []entity.ObjectName {
	if s == nil || s.KMIP == nil || !s.KMIP.Destroyed() || s.KMIP.Erased {
		return nil
	}
	return s.KMIP.Names
}

func kmipObjectsNamed(txn *memdb.Txn, tenant, store, name string) iter.Seq[*entity.Secret] {
	return scanObjectNames(txn, indexName, tenant, store, name)
}

func scanObjectNames(txn *memdb.Txn, index, tenant, store, name string) iter.Seq[*entity.Secret] {
	return func(yield func(*entity.Secret) bool) {
		if strings.Contains(name, "\x00") { // it would match the primary key that follows the name in the index
			return
		}

		it, err := txn.Get(tableSecrets, index, tenant, store, name)
		if err != nil {
			panic("cluster: list KMIP objects by name: " + err.Error()) // the schema is fixed
		}

		for r := it.Next(); r != nil; r = it.Next() {
			if !yield(r.(*entity.Secret)) {
				return
			}
		}
	}
}

func keyPair(a, b entity.ObjectType) bool {
	return min(a, b) == entity.ObjectPublicKey && max(a, b) == entity.ObjectPrivateKey
}

// excludes reports whether another object keeps s from having a name.
func excludes(other, s *entity.Secret, name entity.ObjectName) bool {
	exclusive := func(n entity.ObjectName) bool { return n.Value == name.Value && !n.Shared }
	return !name.Shared && slices.ContainsFunc(liveNames(other), exclusive) &&
		other.Path != s.Path && !keyPair(other.KMIP.Type, s.KMIP.Type)
}

// nameTaken reports whether one of the objects in txn keeps s from having a name.
func nameTaken(txn *memdb.Txn, s *entity.Secret, name entity.ObjectName) bool {
	return nameHolder(txn, s, name) != nil
}

func nameHolder(txn *memdb.Txn, s *entity.Secret, name entity.ObjectName) *entity.Secret {
	if name.Shared { // any number of objects may have it, so do not visit them
		return nil
	}

	for other := range kmipObjectsNamed(txn, s.Tenant, s.Store, name.Value) {
		if excludes(other, s, name) {
			return other
		}
	}
	return nil
}

func checkObjectNames(txn *memdb.Txn, s *entity.Secret) command.Outcome {
	if !slices.ContainsFunc(liveNames(s), func(name entity.ObjectName) bool { return nameTaken(txn, s, name) }) {
		return accepted
	}

	out := rejection(fault.Conflict, "a KMIP object with this name already exists")
	out.Cause = command.CauseNameTaken
	return out
}

// freeNames returns the names of a KMIP object, with its identifier appended to those that are taken. It omits a name
// that is then still taken, or too long.
func freeNames(s *entity.Secret, taken func(entity.ObjectName) bool) (names []entity.ObjectName) {
	for _, name := range s.KMIP.Names {
		if taken(name) {
			name.Value += " (" + s.Path + ")"
			own := slices.ContainsFunc(s.KMIP.Names, func(n entity.ObjectName) bool { return n.Value == name.Value })
			if own || taken(name) || len(name.Value) > entity.MaxObjectText {
				continue
			}
		}
		names = append(names, name)
	}
	return names
}
