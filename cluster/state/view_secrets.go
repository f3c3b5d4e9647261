package state

import (
	"iter"
	"math"

	"cryptoserve/engine/record/entity"
)

func (t *TenantView) secretRef(store, path string) entity.SecretRef {
	return entity.SecretRef{Tenant: t.id, Store: store, Path: path}
}

// SecretStore returns the secret store with the given name, or nil.
func (t *TenantView) SecretStore(name string) *entity.SecretStore {
	return secretStoreOf(t.view.txn, t.id, name)
}

// SecretStoresIn iterates over the tenant's secret stores in order of name.
func (t *TenantView) SecretStoresIn(s entity.Span) iter.Seq[*entity.SecretStore] {
	return scan[entity.SecretStore](t.view.txn, tableSecretStores, indexID, s, t.id)
}

// Secret returns a secret's record, even if the secret was removed, or nil.
func (t *TenantView) Secret(store, path string) *entity.Secret {
	return secretOf(t.view.txn, t.secretRef(store, path))
}

// SecretsIn iterates over the secrets of a store, including removed ones, in order of path.
func (t *TenantView) SecretsIn(store string, s entity.Span) iter.Seq[*entity.Secret] {
	return scan[entity.Secret](t.view.txn, tableSecrets, indexID, s, t.id, store)
}

// SecretVersion returns a version of a secret, or nil if it was never written or has been erased.
func (t *TenantView) SecretVersion(store, path string, number uint32) *entity.SecretVersion {
	return secretVersionOf(t.view.txn, t.secretRef(store, path), number)
}

// SecretVersions returns the versions of a secret that have not been erased, oldest first.
func (t *TenantView) SecretVersions(store, path string) []*entity.SecretVersion {
	return secretVersionsNumbered(t.view.txn, t.secretRef(store, path), nil)
}

// SecretVersionsOf iterates over the versions of a secret, oldest first.
func (t *TenantView) SecretVersionsOf(store, path string) iter.Seq[*entity.SecretVersion] {
	return scan[entity.SecretVersion](t.view.txn, tableSecretVersions, indexID, entity.Span{}, t.id, store, path)
}

// SecretVersionsIn iterates over the versions of all secrets in a store, or in all stores if the name is empty.
func (t *TenantView) SecretVersionsIn(store string) iter.Seq[*entity.SecretVersion] {
	if store == "" {
		return scanTenant[entity.SecretVersion](t.view.txn, tableSecretVersions, indexID, t.id)
	}
	return scan[entity.SecretVersion](t.view.txn, tableSecretVersions, indexID, entity.Span{}, t.id, store)
}

// NextSecretDestruction returns the secret version with the earliest scheduled destruction, or nil.
func (t *TenantView) NextSecretDestruction() *entity.SecretVersion {
	return nextSecretDue(t.view.txn, t.id, math.MaxInt64)
}

// SecretVersionsDueBy iterates over the secret versions whose waiting periods end at or before the given time, in Unix
// milliseconds, earliest first.
func (t *TenantView) SecretVersionsDueBy(at int64) iter.Seq[*entity.SecretVersion] {
	return func(yield func(*entity.SecretVersion) bool) {
		for v := range scanTenant[entity.SecretVersion](t.view.txn, tableSecretVersions, indexDestruction, t.id) {
			if v.DestroyAt > at || !yield(v) {
				return
			}
		}
	}
}

// hasSecretStores reports whether the tenant has a secret store.
func (t *TenantView) hasSecretStores() bool {
	return first[entity.SecretStore](t.view.txn, tableSecretStores, indexID+"_prefix", t.id) != nil
}
