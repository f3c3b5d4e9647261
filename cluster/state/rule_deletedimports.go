package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// The source of an import still has an item after it was deleted here, so a repeated migration would copy it again.
// When an imported key or secret leaves its name, a permanent mark therefore takes its place. Only administrators
// import, so applications cannot grow the state this way.

// importMark returns the deletedRecord.Version for a secret, or for a transit key if store is empty.
func importMark(store, name string) string { return "<" + hashedID("%q %q", store, name) }

// rememberImportedKey marks the name of a transit key that is being dropped or set aside, if the key was imported.
func rememberImportedKey(txn *memdb.Txn, c *entity.Context) {
	imported := func(v *keys.Version) bool { return v.Imported }
	if c.Transit != nil && since6(txn) && slices.ContainsFunc(ownVersions(txn, c), imported) {
		markDeleted(txn, c.Tenant, importMark("", c.FirstName()), 0)
	}
}

// rememberImportedSecret marks the path of a secret that is being dropped, if the secret was imported.
func rememberImportedSecret(txn *memdb.Txn, s *entity.Secret) {
	if s.Imported {
		markDeleted(txn, s.Tenant, importMark(s.Store, firstRef(s).Path), 0)
	}
}

// forgoVersions keeps an import from adding versions of a secret that were deleted before they were copied.
func forgoVersions(txn *memdb.Txn, r entity.SecretRef, numbers []uint32) {
	for _, number := range numbers {
		s := secretOf(txn, r)
		importable := s.Imported && !s.Spent(number) && number <= s.Versions
		if importable && secretVersionOf(txn, r, number) == nil {
			recordErasure(txn, &entity.SecretVersion{SecretRef: r, Number: number})
		}
	}
}
