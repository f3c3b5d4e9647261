package state

import (
	"maps"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func importSecret(txn *memdb.Txn, c command.ImportSecret) command.Outcome {
	old, next, out := secretForWrite(txn, c.Secret, c.By, c.At)
	store := secretStoreOf(txn, c.Secret.Tenant, c.Secret.Store)
	switch {
	case out.Refused != 0:
		return out
	case c.CreatedAt <= 0 || entity.CheckSecretLabels(c.Labels) != nil || !c.Retention.Valid():
		return secretInvalid
	case old == nil && (secretOf(txn, c.Secret) != nil || store.MayHaveErased(c.CreatedAt)):
		return secretChanged
	case old == nil:
		next.Imported = true
		next.CreatedAt = c.CreatedAt
		next.Labels = c.Labels
		next.RequireCAS = c.RequireCAS
		next.Retention = c.Retention
	}

	raises := c.Current > next.Versions
	raisesToSpent := raises && next.Spent(c.Current)
	if !next.ImportedFrom(c.CreatedAt) || c.Replaces != next.Versions || raisesToSpent {
		return secretChanged
	}

	if c.Origin != nil {
		if old != nil && changedSinceComparison(txn, old, c) {
			return secretChanged
		}
		next.Origin = new(*c.Origin)
		next.Labels = c.Labels
	}
	next.Versions = max(next.Versions, c.Current)

	var growth secretUsage
	if c.Version != nil {
		if out := checkImportedVersion(txn, next, c); out.Refused != 0 {
			return out
		}
		growth = secretUsage{versions: 1, bytes: secretBytes(c.Version)}
	}
	if out := checkSecretQuota(txn, next.Tenant, c.By, growth.plus(old, next)); out.Refused != 0 {
		return out
	}

	if old == nil || raises || updatesMetadata(old, c) {
		saveSecret(txn, old, next)
	}
	if c.Version != nil {
		put(txn, tableSecretVersions, new(*c.Version))
	}
	return accepted
}

// changedSinceComparison reports whether a write has overtaken an import. Deleting a version does not stamp its secret.
func changedSinceComparison(txn *memdb.Txn, s *entity.Secret, c command.ImportSecret) bool {
	supersedesDeletion := c.Current > s.Versions && s.NewestDeleted(secretVersionOf(txn, s.SecretRef, s.Versions))
	return supersedesDeletion || c.Seen != s.Stamps.Last()
}

func updatesMetadata(s *entity.Secret, c command.ImportSecret) bool {
	if c.Origin == nil {
		return false
	}
	return s.Origin == nil || *s.Origin != *c.Origin || !maps.Equal(s.Labels, c.Labels)
}

func checkImportedVersion(txn *memdb.Txn, s *entity.Secret, c command.ImportSecret) command.Outcome {
	v := *c.Version
	v.ExpiresAt = 0 // unlike a write, an import brings its own
	generation, _ := keys.SealedUnder(v.Sealed)

	switch {
	case !validNewSecretVersion(txn, &v), v.KMIP, v.SealedPath != "", v.SecretRef != s.SecretRef, v.CreatedBy != c.By,
		v.Number > c.Current, v.CreatedAt <= 0, c.Version.ExpiresAt < 0:
		return secretInvalid
	case s.Spent(v.Number), secretVersionOf(txn, s.SecretRef, v.Number) != nil, !mayProtect(txn, s.Tenant, generation):
		return secretChanged
	}
	return accepted
}
