package state

import (
	"iter"
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// objectNameIndexer indexes each KMIP object that is not destroyed by tenant, store and each of its names.
type objectNameIndexer struct{}

// FromObject returns the index keys of a secret.
func (objectNameIndexer) FromObject(record any) (bool, [][]byte, error) {
	s, _ := record.(*directory.Secret)
	var keys [][]byte
	for _, name := range liveNames(s) {
		keys = append(keys, []byte(s.Tenant+"\x00"+s.Store+"\x00"+name.Value+"\x00"))
	}
	return len(keys) > 0, keys, nil
}

// FromArgs returns the index key made of a tenant, a store and a name.
func (objectNameIndexer) FromArgs(args ...any) ([]byte, error) {
	return indexer[directory.Secret]{}.FromArgs(args...)
}

// liveNames returns the names that a secret holds. It holds none if it is nil, not a KMIP object or destroyed.
func liveNames(s *directory.Secret) []directory.ObjectName {
	if s == nil || s.Object == nil || s.Object.Destroyed() {
		return nil
	}
	return s.Object.Names
}

func kmipObjectsNamed(txn *memdb.Txn, tenant, store, name string) iter.Seq[*directory.Secret] {
	return func(yield func(*directory.Secret) bool) {
		if strings.Contains(name, "\x00") { // it would match the primary key that follows the name in the index
			return
		}
		it, err := txn.Get(tableSecrets, indexName, tenant, store, name)
		if err != nil {
			panic("cluster: list KMIP objects by name: " + err.Error()) // the schema is fixed
		}
		for r := it.Next(); r != nil; r = it.Next() {
			if !yield(r.(*directory.Secret)) {
				return
			}
		}
	}
}

func keyPair(a, b directory.ObjectType) bool {
	return min(a, b) == directory.ObjectPublicKey && max(a, b) == directory.ObjectPrivateKey
}

// excludes reports whether another object keeps s from having a name.
func excludes(other, s *directory.Secret, name directory.ObjectName) bool {
	exclusive := func(n directory.ObjectName) bool { return n.Value == name.Value && !n.Shared }
	return !name.Shared && slices.ContainsFunc(liveNames(other), exclusive) &&
		other.Path != s.Path && !keyPair(other.Object.Type, s.Object.Type)
}

// nameTaken reports whether one of the objects in txn keeps s from having a name.
func nameTaken(txn *memdb.Txn, s *directory.Secret, name directory.ObjectName) bool {
	return nameHolder(txn, s, name) != nil
}

func nameHolder(txn *memdb.Txn, s *directory.Secret, name directory.ObjectName) *directory.Secret {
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

// KMIPNameHolder returns the object that keeps the KMIP object with the given identifier from having an exclusive name,
// or nil.
func (t *TenantView) KMIPNameHolder(id, name string) *directory.Secret {
	s := t.KMIPObject(id)
	if s == nil {
		return nil
	}
	return nameHolder(t.view.txn, s, directory.ObjectName{Value: name})
}

func checkObjectNames(txn *memdb.Txn, s *directory.Secret) command.Outcome {
	if !slices.ContainsFunc(liveNames(s), func(name directory.ObjectName) bool { return nameTaken(txn, s, name) }) {
		return accepted
	}
	out := rejection(fault.Conflict, "a KMIP object with this name already exists")
	out.Cause = command.CauseNameTaken
	return out
}

// freeNames returns the names of a KMIP object, with its identifier appended to those that are taken. It omits a name
// that is then still taken, or too long.
func freeNames(s *directory.Secret, taken func(directory.ObjectName) bool) (names []directory.ObjectName) {
	for _, name := range s.Object.Names {
		if taken(name) {
			name.Value += " (" + s.Path + ")"
			own := slices.ContainsFunc(s.Object.Names, func(n directory.ObjectName) bool { return n.Value == name.Value })
			if own || taken(name) || len(name.Value) > directory.MaxObjectText {
				continue
			}
		}
		names = append(names, name)
	}
	return names
}
