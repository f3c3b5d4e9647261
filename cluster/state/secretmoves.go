package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/stamp"
)

// When a new secret takes the path of a removed one, the removed secret moves aside with its versions. A move changes no
// stamps, and a restore recognizes the records by their first path and their birth.

// indexMoved finds the secrets and versions that have left their first path.
const indexMoved = "moved"

func birthKey(s stamp.Set) string { return fmt.Sprintf("%x.%x", s.Born.History, s.Born.Count) }

func movedSecretKey(s *directory.Secret) []string {
	if s.FirstPath == "" {
		return notIndexed
	}
	return []string{s.Tenant, s.Store, birthKey(s.Stamps), s.FirstPath}
}

func movedVersionKey(v *directory.SecretVersion) []string {
	if v.SealedPath == "" {
		return notIndexed
	}
	return []string{v.Tenant, v.Store, birthKey(v.Stamps), v.SealedPath, numberKey(v.Number)}
}

func firstRef(s *directory.Secret) directory.SecretRef {
	return directory.SecretRef{Tenant: s.Tenant, Store: s.Store, Path: cmp.Or(s.FirstPath, s.Path)}
}

func sealedRef(v *directory.SecretVersion) directory.SecretRef {
	return directory.SecretRef{Tenant: v.Tenant, Store: v.Store, Path: cmp.Or(v.SealedPath, v.Path)}
}

// withSuffix appends to a secret's path, which it shortens if the result would be too long.
func withSuffix(r directory.SecretRef, suffix string) directory.SecretRef {
	room := directory.MaxSecretName - len(r.Store) - 1 - len(suffix)
	r.Path = strings.ToValidUTF8(r.Path[:min(len(r.Path), room)], "") + suffix
	return r
}

// asideRef returns where a removed secret moves if its path is taken at the given time.
func asideRef(s *directory.Secret, at int64) directory.SecretRef {
	unique := hashedID("%q %s %d", s.Path, birthKey(s.Stamps), at)[1:9]
	return withSuffix(firstRef(s), ".deleted-"+time.UnixMilli(s.UpdatedAt).UTC().Format("20060102T150405")+"-"+unique)
}

// saveSecret stores a record that secretForWrite returned.
func saveSecret(txn *memdb.Txn, old, next *directory.Secret) {
	if removed := secretOf(txn, next.SecretRef); old == nil && removed != nil {
		moveSecret(txn, removed, asideRef(removed, next.UpdatedAt))
	}
	recount(txn, tableSecrets, old, next)
}

func moveSecret(txn *memdb.Txn, s *directory.Secret, to directory.SecretRef) {
	defer batchCounts(txn)()
	for _, v := range secretVersionsNumbered(txn, s.SecretRef, nil) {
		swap(txn, tableSecretVersions, v, versionAt(v, to))
	}
	next := *s
	next.SecretRef, next.FirstPath = to, firstRef(s).Path
	swap(txn, tableSecrets, s, &next)
}

// versionAt returns a copy of a version that belongs to the secret at the given path.
func versionAt(v *directory.SecretVersion, to directory.SecretRef) *directory.SecretVersion {
	next := *v
	if next.SecretRef, next.SealedPath = to, sealedRef(v).Path; next.SealedPath == to.Path {
		next.SealedPath = ""
	}
	return &next
}

// movedSecret returns a state's record of a secret from another state, under any path, or nil.
func movedSecret(txn *memdb.Txn, s *directory.Secret) *directory.Secret {
	return secretBornAt(txn, firstRef(s), s)
}

// secretBornAt returns the secret that has the given first path and the same birth as s, or nil.
func secretBornAt(txn *memdb.Txn, r directory.SecretRef, s *directory.Secret) *directory.Secret {
	if found := secretOf(txn, r); found != nil && sameSecret(found, s) {
		return found
	}
	if s.Object != nil {
		return nil
	}
	return first[directory.Secret](txn, tableSecrets, indexMoved+"_prefix", r.Tenant, r.Store, birthKey(s.Stamps), r.Path)
}

// movedSecretVersion is like movedSecret for a version.
func movedSecretVersion(txn *memdb.Txn, v *directory.SecretVersion) *directory.SecretVersion {
	r := sealedRef(v)
	if found := secretVersionOf(txn, r, v.Number); found != nil && sameSecretVersion(found, v) {
		return found
	}
	for _, found := range all[directory.SecretVersion](txn, tableSecretVersions, indexMoved+"_prefix",
		r.Tenant, r.Store, birthKey(v.Stamps), r.Path, numberKey(v.Number)) {
		if sameSecretVersion(found, v) {
			return found
		}
	}
	return nil
}

// homesOf returns the secrets that a version can belong to: the one that it was written to, and those that a restore has
// put beside that one. "of" is the version's secret in the other state.
func homesOf(txn *memdb.Txn, v *directory.SecretVersion, of *directory.Secret) []*directory.Secret {
	r := sealedRef(v)
	if !strings.HasPrefix(firstRef(of).Path, r.Path) { // it was written after the secret had moved
		r.Path, _, _ = strings.Cut(firstRef(of).Path, restoredSuffix)
	}
	beside := directory.Span{Prefix: r.Path + restoredSuffix}
	homes := slices.AppendSeq(listOf(secretBornAt(txn, r, of)), scan[directory.Secret](txn, tableSecrets, indexID, beside, r.Tenant, r.Store))
	return slices.AppendSeq(homes, scan[directory.Secret](txn, tableSecrets, indexMoved, beside, r.Tenant, r.Store, birthKey(of.Stamps)))
}
