package state

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// When a new secret takes the path of a removed one, the removed secret moves aside with its versions. A move changes no
// stamps, and a restore recognizes the records by their first path and their birth.

// indexMoved finds the secrets and versions that have left their first path.
const indexMoved = "moved"

func birthKey(s stamp.Set) string { return fmt.Sprintf("%x.%x", s.Born.History, s.Born.Count) }

func movedSecretKey(s *entity.Secret) []string {
	if s.FirstPath == "" {
		return notIndexed
	}
	return []string{s.Tenant, s.Store, birthKey(s.Stamps), s.FirstPath}
}

func movedVersionKey(v *entity.SecretVersion) []string {
	if v.SealedPath == "" {
		return notIndexed
	}
	return []string{v.Tenant, v.Store, birthKey(v.Stamps), v.SealedPath, numberKey(v.Number)}
}

func firstRef(s *entity.Secret) entity.SecretRef {
	return entity.SecretRef{Tenant: s.Tenant, Store: s.Store, Path: cmp.Or(s.FirstPath, s.Path)}
}

func sealedRef(v *entity.SecretVersion) entity.SecretRef {
	return entity.SecretRef{Tenant: v.Tenant, Store: v.Store, Path: cmp.Or(v.SealedPath, v.Path)}
}

// asideRef returns where a removed secret moves if its path is taken at the given time.
func asideRef(s *entity.Secret, at int64) entity.SecretRef {
	unique := hashedID("%q %s %d", s.Path, birthKey(s.Stamps), at)[1:9]
	return firstRef(s).Aside(s.UpdatedAt, unique)
}

const besideTime = "20060102T150405.000"

// besideRef returns where a restore puts a secret whose path or version numbers are taken.
func besideRef(s *entity.Secret) entity.SecretRef {
	r := firstRef(s)
	r.Path = besidePrefix(r) + time.UnixMilli(s.CreatedAt).UTC().Format(besideTime)
	return r
}

// besidePrefix returns the path of besideRef without the time. A hash keeps shortened paths distinct.
func besidePrefix(r entity.SecretRef) string {
	suffix := restoredSuffix + besideTime
	if len(r.Name())+len(suffix) > entity.MaxSecretName {
		suffix = "-" + hashedID("%q", r.Path)[1:9] + suffix
	}
	return strings.TrimSuffix(r.WithSuffix(suffix).Path, besideTime)
}

// exchangePaths sets the secret of the first write aside and gives its path to that of the second, or reports that it cannot.
func exchangePaths(txn *memdb.Txn, writes []write) bool {
	holder, _ := writes[0].old.(*entity.Secret)
	lost, _ := writes[1].old.(*entity.Secret)
	inOneStore := holder != nil && lost != nil && lost.Tenant == holder.Tenant && lost.Store == holder.Store
	if !inOneStore || holder.KMIP != nil {
		return false
	}

	aside := asideRef(holder, lost.CreatedAt)
	besideHolder := strings.HasPrefix(lost.Path, besidePrefix(holder.SecretRef))
	if !besideHolder || secretOf(txn, aside) != nil || secretBornAt(txn, holder.SecretRef, lost) != nil {
		return false
	}

	if next, ok := writes[1].next.(*entity.Secret); ok && since6(txn) {
		returned := *lost
		returned.ReturnedAt = next.ReturnedAt
		swap(txn, tableSecrets, lost, &returned)
		lost = &returned
	}

	moveSecret(txn, holder, aside, firstRef(holder).Path)
	moveSecret(txn, lost, holder.SecretRef, "")
	return true
}

// saveSecret stores a record that secretForWrite returned.
func saveSecret(txn *memdb.Txn, old, next *entity.Secret) {
	if removed := secretOf(txn, next.SecretRef); old == nil && removed != nil {
		moveSecret(txn, removed, asideRef(removed, next.UpdatedAt), firstRef(removed).Path)
	}
	recount(txn, tableSecrets, old, next)
}

func moveSecret(txn *memdb.Txn, s *entity.Secret, to entity.SecretRef, firstPath string) {
	defer batchCounts(txn)()

	for _, v := range secretVersionsNumbered(txn, s.SecretRef, nil) {
		swap(txn, tableSecretVersions, v, versionAt(v, to))
	}

	next := *s
	next.SecretRef = to
	next.FirstPath = firstPath
	swap(txn, tableSecrets, s, &next)
}

// versionAt returns a copy of a version that belongs to the secret at the given path.
func versionAt(v *entity.SecretVersion, to entity.SecretRef) *entity.SecretVersion {
	next := *v
	next.SecretRef = to
	next.SealedPath = sealedRef(v).Path
	if next.SealedPath == to.Path {
		next.SealedPath = ""
	}
	return &next
}

// secretBornAt returns the secret that has the given first path and the same birth as s, or nil.
func secretBornAt(txn *memdb.Txn, r entity.SecretRef, s *entity.Secret) *entity.Secret {
	if found := secretOf(txn, r); found != nil && sameSecret(found, s) {
		return found
	}
	if s.KMIP != nil {
		return nil
	}
	return first[entity.Secret](txn, tableSecrets, indexMoved+"_prefix", r.Tenant, r.Store, birthKey(s.Stamps), r.Path)
}

func sameSecret(a, b *entity.Secret) bool {
	return a.Stamps.Born == b.Stamps.Born && (a.KMIP == nil) == (b.KMIP == nil)
}

// restoredSuffix separates the path of a secret from the time that restoreBeside appends.
const restoredSuffix = ".restored-"
