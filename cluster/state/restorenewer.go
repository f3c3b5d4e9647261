package state

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// mergeNewer returns the restored form of a current record that the backup lacks, or nil to drop it. Keys are kept,
// because data may be encrypted with them:
//
//   - In a tenant that the backup has, every newer key version is kept, along with its context or named key.
//   - If the backup also has that context or named key, the newer version is deactivated, and the version that is
//     active in the backup becomes active again.
//   - A tenant that the backup lacks is kept if it has keys or a secret store.
//
// Stored secrets, KMIP objects, KMIP clients and enabled policies are also kept.
func (m *merger) mergeNewer(record any) any {
	tenant := tenantOf(record)
	if master, ok := record.(*keys.LegacyMaster); ok && tenant == "" {
		return master // its tenant was deleted; the record only reserves the key's number
	}
	if m.backup.Tenant(tenant).Record() == nil {
		return m.mergeNewerTenant(tenant, record)
	}
	switch r := record.(type) {
	case *keys.Version:
		return m.mergeNewerVersion(r)
	case *directory.Context:
		m.notePreserved(r.Tenant, "context %s of tenant %s is newer than the backup and is kept with its keys", r.Name, r.Tenant)
		return r
	case *keys.Object:
		if m.backup.Tenant(tenant).Context(r.Context) != nil { // otherwise the context was already reported
			m.notePreserved(r.Tenant, "key %s of tenant %s is newer than the backup and is kept", r.Name, r.Tenant)
		}
		return r
	case *keys.LegacyMaster:
		m.notePreserved("", "imported master key %d is newer than the backup and is kept", r.Number)
		return m.renumbered(r)
	case *directory.Application:
		return m.mergeNewerKMIPClient(r)
	case *directory.SecretStore:
		return r
	case *directory.Secret:
		if r.Object != nil {
			return m.mergeObjectSecret(r.SecretRef)
		}
		return r
	case *directory.SecretVersion:
		if r.KMIP {
			return m.mergeObjectVersion(r.SecretRef)
		}
		return m.mergeNewerSecretVersion(r)
	case *keys.LegacyKey, *keys.Usage:
		return m.renumbered(r)
	case *directory.Policy:
		if r.Status == directory.Enabled {
			m.notePreserved(r.Tenant, "policy %s of tenant %s is newer than the backup and is kept", r.Name, r.Tenant)
			return r
		}
	}
	return nil
}

// mergeNewerTenant returns the restored form of a record whose tenant is not in the backup, or nil to drop the record.
func (m *merger) mergeNewerTenant(tenant string, record any) any {
	// A tenant that is newer than the backup and has no keys is normally dropped. It is kept if one of the backup's
	// tenants has since been deleted, because the newer tenant may then contain the only remaining operator accounts.
	now := m.current.Tenant(tenant)
	if len(now.Versions()) == 0 && len(now.LegacyMasters()) == 0 && !now.hasSecretStores() && !m.tenantDeleted {
		return nil
	}
	switch r := record.(type) {
	case *directory.Tenant:
		next := *r
		for n := 2; m.backup.TenantNamed(next.Name) != nil || next.Name != r.Name && m.current.TenantNamed(next.Name) != nil; n++ {
			next.Name = fmt.Sprintf("%.50s-%d", r.Name, n)
		}
		if next.Name == r.Name {
			m.notePreserved("", "tenant %s is newer than the backup and is kept with its contents", r.Name)
			return r
		}
		m.notePreserved("", "tenant %s is newer than the backup and is kept with its contents, renamed to %s", r.Name, next.Name)
		return &next
	case *directory.Application:
		if r.NotBefore >= m.at {
			return r
		}
		next := *r
		next.NotBefore = m.at // revoke all earlier tokens, since a restore loses revocation records
		return &next
	}
	return m.renumbered(record)
}

func (m *merger) mergeNewerVersion(v *keys.Version) *keys.Version {
	backup := m.backup.Tenant(v.Tenant)
	of, name := "context", v.Context
	replaced := backup.Context(v.Context) != nil
	if v.Object != "" {
		of, name, replaced = "key", v.Object, backup.Object(v.Object) != nil
	}
	if !replaced || m.transitVersionsRetired(v.Tenant, v.Context, v.Object) {
		return v
	}
	next := *v
	if v.State == keys.Active || v.State == keys.PreActivation {
		next.State, next.DeactivatedAt = keys.Deactivated, m.at
	}
	if v.State != keys.Destroyed {
		var uses uint64
		if u := m.current.Tenant(v.Tenant).Usage(v.ID); u != nil {
			uses = u.Protected
		}
		m.notePreserved(v.Tenant, "key version %s (version %d of "+of+" %s, tenant %s) is newer than the backup and is kept as %s; it was used to protect data %d times",
			v.ID, v.Number, name, v.Tenant, next.State, uses)
	}
	return &next
}

// renumberLegacyMasters assigns a new number to each current imported master key whose number the backup uses for a
// different master key.
func (m *merger) renumberLegacyMasters() {
	last := uint32(max(m.backup.LegacyMasters(), m.current.LegacyMasters())) //nolint:gosec // the number of imported master keys is small
	for record := range allRecords(m.current.txn, tableMasters) {
		now := record.(*keys.LegacyMaster)
		other := first[keys.LegacyMaster](m.backup.txn, tableMasters, indexID, numberKey(now.Number))
		if other != nil && !now.Destroyed() && !bytes.Equal(other.KCV, now.KCV) {
			last++
			m.newMasterNumbers[now.Number] = last
		}
	}
}

// renumbered returns record with its imported master key number updated for the restore. Other records are returned
// unchanged.
func (m *merger) renumbered(record any) any {
	switch r := record.(type) {
	case *keys.LegacyMaster:
		if n := m.newMasterNumbers[r.Number]; n != 0 {
			next := *r
			next.Number = n
			return &next
		}
	case *keys.LegacyKey:
		if n := m.newMasterNumbers[r.Master]; n != 0 {
			next := *r
			next.Master = n
			return &next
		}
	case *keys.Usage:
		if master, imported := keys.ParseLegacyUse(r.Key); imported && m.newMasterNumbers[master] != 0 {
			next := *r
			_, context, _ := strings.Cut(r.Key, "/")
			next.Key = keys.LegacyUse(m.newMasterNumbers[master], context)
			return &next
		}
	}
	return record
}

// backupLacks reports whether a current record is missing from the backup.
func (m *merger) backupLacks(t table, record any) bool {
	if _, imported := record.(*keys.LegacyKey); !imported && m.renumbered(record) != record {
		return true
	}
	return findByPrimaryKey(m.backup.txn, t, record) == nil
}

// findByPrimaryKey returns the record in txn that has the same primary key as record, or nil.
func findByPrimaryKey(txn *memdb.Txn, t table, record any) any {
	if k, ok := record.(*keys.LegacyKey); ok {
		if found := legacyKey(txn, k.Tenant, k.KeyID); found != nil {
			return found
		}
		return nil
	}
	found, err := txn.First(t.name, indexID, idOf(t, record)...)
	if err != nil {
		panic(fmt.Sprintf("cluster: look up in %s: %v", t.name, err)) // the schema is fixed
	}
	return found
}

// tenantOf returns the tenant ID of a record. The record must be from a table whose restore mode is restoreFromBackup.
func tenantOf(record any) string {
	tenant, _, _ := describeRecord(record)
	return tenant
}

// describeRecord returns the tenant ID, type and display name of a record. The record must be from a table whose
// restore mode is restoreFromBackup.
func describeRecord(record any) (tenant, kind, name string) {
	switch r := record.(type) {
	case *directory.Tenant:
		return r.ID, "tenant", r.Name
	case *directory.Context:
		return r.Tenant, "context", r.Name
	case *keys.Version:
		return r.Tenant, "key version", r.ID
	case *directory.Application:
		return r.Tenant, "application", r.Name + " (" + r.ID + ")"
	case *directory.User:
		return r.Tenant, "user", r.Name
	case *keys.Object:
		return r.Tenant, "key", r.Name
	case *keys.LegacyMaster:
		return r.Tenant, "imported master key", fmt.Sprint(r.Number)
	case *keys.LegacyKey:
		return r.Tenant, "imported key version", r.KeyID
	case *directory.Policy:
		return r.Tenant, "policy", r.Name
	case *keys.Usage:
		return r.Tenant, "usage counter of", r.Key
	case *directory.WorkloadIssuer:
		return r.Tenant, "issuer", r.Name
	case *directory.WorkloadBinding:
		return r.Tenant, "binding", r.ID + " of application " + r.Application
	case *directory.SecretStore:
		return r.Tenant, "secret store", r.Name
	case *directory.Secret:
		if r.Object != nil {
			return r.Tenant, "KMIP object", r.Name()
		}
		return r.Tenant, "secret", r.Name()
	case *directory.SecretVersion:
		if r.KMIP {
			return r.Tenant, "material of KMIP object", r.Name()
		}
		return r.Tenant, "secret version", fmt.Sprintf("%s v%d", r.Name(), r.Number)
	case *directory.Approval:
		return r.Tenant, "approval request", r.ID
	default:
		panic(fmt.Sprintf("cluster: a restore takes no %T", record)) // a test covers all tables
	}
}
