package state

import (
	"maps"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var (
	secretStoreNotFound = rejection(fault.NotFound, "the secret store does not exist")
	secretStoreKind     = rejection(fault.Conflict, "the secret store is of another kind")
	secretNotFound      = rejection(fault.NotFound, "the secret does not exist")
	secretInvalid       = rejection(fault.Malformed, "the secret is not valid")
	secretChanged       = rejection(fault.Conflict, "the secret was changed concurrently")
)

func secretStoreOf(txn *memdb.Txn, tenant, name string) *entity.SecretStore {
	return first[entity.SecretStore](txn, tableSecretStores, indexID, tenant, name)
}

// storeIDs returns every ID under which a backup may hold the contents of a store.
func storeIDs(s *entity.SecretStore) []string { return append([]string{s.ID}, s.MergedIDs...) }

func secretOf(txn *memdb.Txn, r entity.SecretRef) *entity.Secret {
	return first[entity.Secret](txn, tableSecrets, indexID, r.Tenant, r.Store, r.Path)
}

func secretVersionOf(txn *memdb.Txn, r entity.SecretRef, number uint32) *entity.SecretVersion {
	return first[entity.SecretVersion](txn, tableSecretVersions, indexID, r.Tenant, r.Store, r.Path, numberKey(number))
}

func createSecretStore(txn *memdb.Txn, c command.CreateSecretStore) command.Outcome {
	s := c.Store
	switch {
	case first[entity.Tenant](txn, tableTenants, indexID, s.Tenant) == nil:
		return tenantNotFound
	case !validKey(s.ID) || entity.CheckSecretStoreName(s.Name) != nil || s.PrunedThrough != 0 || len(s.MergedIDs) > 0,
		s.NeedsVersion5() && (s.KMIP || !since5(txn)):
		return rejection(fault.Malformed, "the secret store is not valid")
	case secretStoreOf(txn, s.Tenant, s.Name) != nil:
		return rejection(fault.Conflict, "a secret store with this name already exists")
	case overlappingStore(txn, &s) != nil:
		return storeOverlaps
	}
	if out := checkQuota(txn, tableSecretStores, s.Tenant, ""); out.Refused != 0 {
		return out
	}

	put(txn, tableSecretStores, &s)
	return accepted
}

func deleteSecretStore(txn *memdb.Txn, c command.DeleteSecretStore) command.Outcome {
	s := secretStoreOf(txn, c.Tenant, c.Name)
	switch {
	case s == nil:
		return secretStoreNotFound
	case first[entity.SecretVersion](txn, tableSecretVersions, indexID+"_prefix", s.Tenant, s.Name) != nil:
		return rejection(fault.Conflict, "the secret store is not empty")
	}

	for _, tombstone := range all[entity.Secret](txn, tableSecrets, indexID+"_prefix", s.Tenant, s.Name) {
		retireObjectID(txn, tombstone)
		rememberImportedSecret(txn, tombstone)
	}

	dropAll(txn, tableSecrets, indexID+"_prefix", s.Tenant, s.Name)
	drop(txn, tableSecretStores, s)
	dropSecretGrants(txn, s.Tenant, s.Name)

	outdatePlans(txn)
	for _, id := range storeIDs(s) {
		markDeleted(txn, s.Tenant, id, c.At)
	}
	return accepted
}

// secretForWrite returns a secret's current record, which may be nil, and a copy for the caller to modify. It
// starts a new secret if the secret is missing or was removed. Store it with saveSecret.
func secretForWrite(
	txn *memdb.Txn, r entity.SecretRef, by string, at int64,
) (old, next *entity.Secret, out command.Outcome) {
	switch store := secretStoreOf(txn, r.Tenant, r.Store); {
	case store == nil:
		return nil, nil, secretStoreNotFound
	case store.KMIP:
		return nil, nil, secretStoreKind
	case entity.CheckSecretPath(r.Store, r.Path) != nil || !validKey(by) || at <= 0:
		return nil, nil, secretInvalid
	}

	next = &entity.Secret{SecretRef: r, CreatedAt: at, CreatedBy: by}
	old = secretOf(txn, r)
	switch {
	case old == nil:
	case !old.Removed:
		*next = *old
	case !since5(txn):
		next.Versions = old.Versions
		next.RemovedThrough = old.RemovedThrough
		next.Reserved = old.Reserved
		next.Erasures = old.Erasures
	case secretOf(txn, asideRef(old, at)) != nil:
		return nil, nil, secretChanged
	default:
		old = nil
	}

	next.UpdatedAt = at
	return old, next, accepted
}

// validNewSecretVersion applies the protocol's limit on the size. The proposer applies the cluster setting.
func validNewSecretVersion(txn *memdb.Txn, v *entity.SecretVersion) bool {
	fitsDefault := v.Size <= entity.DefaultSecretBytes
	fitsRaisedLimit := !fitsDefault && v.Size <= entity.MaxSecretBytes && since6(txn)
	validSize := v.Size >= 0 && (fitsDefault || fitsRaisedLimit) && len(v.Sealed) > v.Size
	inInitialState := v.DeletedAt == 0 && v.DestroyAt == 0 && v.Reason == "" && v.ExpiresAt == 0 &&
		!v.Pruned && !v.Recovered
	return v.Number > 0 && validSize && inInitialState
}

func putSecret(txn *memdb.Txn, c command.PutSecret) command.Outcome {
	v := c.Version
	old, next, out := secretForWrite(txn, v.SecretRef, v.CreatedBy, v.CreatedAt)
	generation, _ := keys.SealedUnder(v.Sealed)
	store := secretStoreOf(txn, v.Tenant, v.Store)
	switch {
	case out.Refused != 0:
		return out
	case !validNewSecretVersion(txn, &v) || v.KMIP:
		return secretInvalid
	}

	skipsNumbers := next.Current() == 0 && v.Number > next.NextVersion()
	if skipsNumbers && v.Number == firstNumber(txn, v.Number-1) {
		next.Reserved = v.Number - 1
	}

	staleVersion := v.Number != next.NextVersion() || c.Replaces != next.Current()
	lacksRequiredCAS := (next.RequireCAS || store.RequireCAS) && !c.Checked
	recreated := c.SecretCreatedAt != 0 && c.SecretCreatedAt != next.CreatedAt
	if staleVersion || lacksRequiredCAS || recreated || !mayProtect(txn, v.Tenant, generation) {
		return secretChanged
	}

	retention := store.RetentionOf(next)
	displaced := displacedVersions(txn, next, c, retention.MaxVersions)
	growth := secretUsage{versions: 1, bytes: secretBytes(&v)}.plus(old, next)
	if out := checkSecretQuota(txn, v.Tenant, v.CreatedBy, growth, displaced...); out.Refused != 0 {
		return out
	}

	for _, d := range displaced {
		recount(txn, tableSecretVersions, secretVersionOf(txn, d.SecretRef, d.Number), d)
	}

	next.Versions = v.Number
	v.ExpiresAt = retention.Expiry(v.CreatedAt)
	saveSecret(txn, old, next)
	put(txn, tableSecretVersions, &v)
	return accepted
}

func setSecretMetadata(txn *memdb.Txn, c command.SetSecretMetadata) command.Outcome {
	old, next, out := secretForWrite(txn, c.Secret, c.By, c.At)
	if out.Refused != 0 {
		return out
	}

	labels := map[string]string{}
	if !c.Clear {
		maps.Copy(labels, next.Labels)
	}
	for _, name := range c.Remove {
		delete(labels, name)
	}
	maps.Copy(labels, c.Labels)
	if entity.CheckSecretLabels(labels) != nil {
		return rejection(fault.Malformed, "the labels of the secret are not valid")
	}

	next.Labels = labels
	if len(labels) == 0 {
		next.Labels = nil
	}
	next.Retention = next.Retention.With(c.Retention)
	if !next.Retention.Valid() {
		return secretInvalid
	}
	if c.RequireCAS != nil {
		next.RequireCAS = *c.RequireCAS
	}

	if out := checkSecretQuota(txn, next.Tenant, next.CreatedBy, secretUsage{}.plus(old, next)); out.Refused != 0 {
		return out
	}

	saveSecret(txn, old, next)
	return accepted
}

func setSecretDeleted(txn *memdb.Txn, c command.SetSecretDeleted) command.Outcome {
	s := secretOf(txn, c.Secret)
	switch {
	case s == nil || s.Removed || s.KMIP != nil:
		return secretNotFound
	case c.At <= 0:
		return secretInvalid
	}

	numbers := c.Versions
	if len(numbers) == 0 {
		numbers = []uint32{s.Current()}
	}

	at := int64(0)
	expiry := secretStoreOf(txn, s.Tenant, s.Store).RetentionOf(s).Expiry(c.At)
	if c.Deleted {
		at = c.At
		expiry = 0
		forgoVersions(txn, c.Secret, numbers)
	}

	for _, v := range secretVersionsNumbered(txn, c.Secret, numbers) {
		togglesDeletion := c.Deleted == (v.DeletedAt == 0)
		if v.DestroyAt == 0 && (togglesDeletion || v.ExpiresAt != 0) {
			replace(txn, tableSecretVersions, v, func(n *entity.SecretVersion) {
				n.DeletedAt = at
				n.ExpiresAt = expiry
			})
		}
	}
	return accepted
}

// secretVersionsNumbered returns the existing versions with the given numbers, or all versions if there are no numbers.
func secretVersionsNumbered(txn *memdb.Txn, r entity.SecretRef, numbers []uint32) (found []*entity.SecretVersion) {
	if len(numbers) == 0 {
		return all[entity.SecretVersion](txn, tableSecretVersions, indexID+"_prefix", r.Tenant, r.Store, r.Path)
	}

	for _, number := range slices.Compact(slices.Sorted(slices.Values(numbers))) {
		if v := secretVersionOf(txn, r, number); v != nil {
			found = append(found, v)
		}
	}
	return found
}
