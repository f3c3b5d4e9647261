package state

import (
	"fmt"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

func init() {
	declare(clusterKind())
	declare(memberKind())
	declare(joinInvitationKind())
	declare(joinKind())
	declare(backupRunKind())
	declare(outcomeKind())
	declare(masterKeyKind())
	declare(custodiansKind())
	declare(auditLogKind())
	declare(auditMembershipKind())
	declare(historyKind())
	declare(clusterSettingsKind())
	declare(settingsRequestKind())
}

func clusterKind() recordKind[directory.Cluster] {
	return recordKind[directory.Cluster]{
		number: 1, name: tableCluster, recovery: recovery[directory.Cluster]{class: classLocal},
		id:      func(*directory.Cluster) []string { return []string{""} },
		display: func(r *directory.Cluster) (string, string) { return "cluster", r.ID },
		material: &keyMaterial[directory.Cluster]{
			fields: []string{"CAKey", "APIAuthority.Key", "NextAuthority.Key"},
			needs: func(r *directory.Cluster, count needCounter) {
				count.one(keys.AuthorityUnder(r.CAKey), keys.NeedNodeAuthority)
				for _, a := range []*directory.Authority{r.APIAuthority, r.NextAuthority} {
					if a != nil {
						count.one(keys.AuthorityUnder(a.Key), keys.NeedAuthority)
					}
				}
			},
			// CA keys protect no stored data and belong to no tenant. Command ResealKeys does not cover them.
			none: noInventory | noKeysUnder | noReseal,
		},
		// Backup.Report checks the cluster record against the manifest.
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func historyKind() recordKind[history] {
	return recordKind[history]{
		number: 41, name: tableHistory, recovery: recovery[history]{class: classLocal},
		id:      func(*history) []string { return []string{""} },
		display: func(*history) (string, string) { return "history", "" },
		none:    noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func clusterSettingsKind() recordKind[directory.ClusterSettings] {
	return recordKind[directory.ClusterSettings]{
		number: 43, name: tableClusterSettings, recovery: clusterSettingsRecovery(),
		id: func(*directory.ClusterSettings) []string { return []string{""} },
		display: func(r *directory.ClusterSettings) (string, string) {
			return "cluster settings revision", fmt.Sprint(r.Revision)
		},
		material: &keyMaterial[directory.ClusterSettings]{
			// The key is derived from the first master key generation, which is never retired.
			underOtherKeys: []string{"Secrets"},
			none:           noNeeds | noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func settingsRequestKind() recordKind[directory.SettingsRequest] {
	return recordKind[directory.SettingsRequest]{
		number: 44, name: tableSettingsRequests, recovery: recovery[directory.SettingsRequest]{class: classEphemeral},
		id:      func(*directory.SettingsRequest) []string { return []string{""} },
		display: func(r *directory.SettingsRequest) (string, string) { return "settings request", r.ID },
		material: &keyMaterial[directory.SettingsRequest]{
			underOtherKeys: []string{"Settings.Secrets"},
			none:           noNeeds | noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func memberKind() recordKind[directory.Member] {
	return recordKind[directory.Member]{
		number: 18, name: tableMembers, recovery: recovery[directory.Member]{class: classLocal},
		id:      func(r *directory.Member) []string { return []string{r.ID} },
		display: func(r *directory.Member) (string, string) { return "node", r.Name },
		material: &keyMaterial[directory.Member]{
			totalNeeds: countDiskNeeds,
			// The record holds no key, and each node re-encrypts its own disk.
			none: noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func joinInvitationKind() recordKind[directory.JoinInvitation] {
	return recordKind[directory.JoinInvitation]{
		number: 19, name: tableJoinCodes, recovery: recovery[directory.JoinInvitation]{class: classLocal},
		id: func(r *directory.JoinInvitation) []string { return []string{r.ID} },
		indexes: secondaryIndexes[directory.JoinInvitation]{
			indexCode: {unique: true, of: func(r *directory.JoinInvitation) []string {
				return []string{string(r.Hash[:])}
			}},
		},
		display: func(r *directory.JoinInvitation) (string, string) { return "join invitation", r.ID },
		none:    noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func joinKind() recordKind[directory.Join] {
	return recordKind[directory.Join]{
		number: 20, name: tableJoins, recovery: recovery[directory.Join]{class: classLocal},
		id:      func(r *directory.Join) []string { return []string{r.ID} },
		display: func(r *directory.Join) (string, string) { return "join request", r.ID },
		material: &keyMaterial[directory.Join]{
			// The transfer is wrapped for the HSM of the joining node.
			underOtherKeys: transferFields("Transfer"),
			none:           noNeeds | noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func backupRunKind() recordKind[directory.BackupRun] {
	return recordKind[directory.BackupRun]{
		number: 21, name: tableBackupRuns, recovery: recovery[directory.BackupRun]{class: classLocal},
		id:      func(r *directory.BackupRun) []string { return []string{r.ID} },
		display: func(r *directory.BackupRun) (string, string) { return "backup run", r.ID },
		none:    noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func outcomeKind() recordKind[StoredOutcome] {
	return recordKind[StoredOutcome]{
		number: 22, name: tableOutcomes, recovery: recovery[StoredOutcome]{class: classLocal},
		id: func(r *StoredOutcome) []string { return []string{string(r.ID[:])} },
		indexes: secondaryIndexes[StoredOutcome]{
			indexLogIndex: {unique: true, of: func(r *StoredOutcome) []string {
				return []string{logIndexKey(r.Index)}
			}},
		},
		display: func(r *StoredOutcome) (string, string) { return "outcome of log entry", fmt.Sprint(r.Index) },
		none:    noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func masterKeyKind() recordKind[directory.MasterKey] {
	return recordKind[directory.MasterKey]{
		number: 24, name: tableMasterKeys, recovery: masterKeyRecovery(),
		id: func(r *directory.MasterKey) []string { return []string{numberKey(r.Generation)} },
		display: func(r *directory.MasterKey) (string, string) {
			return "master key generation", fmt.Sprint(r.Generation)
		},
		owner:          func(r *directory.MasterKey) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{kept: "the key stays in the HSMs until an operator retires it"},
		material: &keyMaterial[directory.MasterKey]{
			// Each transfer is wrapped for the HSM of one node.
			underOtherKeys: transferFields("Holders.Transfer"),
			inventory: inventoryOf(tableMasterKeys, func(r *directory.MasterKey, found keys.Inventory) {
				if r.ActiveAt != 0 && r.RetiredAt == 0 {
					found[keys.MasterKeyName(r.Generation)] = keys.InventoryEntry{Count: 1}
				}
			}),
			none: noNeeds | noKeysUnder | noReseal,
		},
		none: noQuota | noCheck | noDeadline,
	}
}

func custodiansKind() recordKind[directory.Custodians] {
	return recordKind[directory.Custodians]{
		number: 25, name: tableCustodians, recovery: custodiansRecovery(),
		id:      func(*directory.Custodians) []string { return []string{""} },
		display: func(r *directory.Custodians) (string, string) { return "custodian ceremony", r.ID },
		material: &keyMaterial[directory.Custodians]{
			// The transfers are wrapped under the recovery key, whose private key is sealed under the shared secret.
			underOtherKeys: append(transferFields("Keys.Transfer"), "PrivateKey"),
			inventory: inventoryOf(tableCustodians, func(r *directory.Custodians, found keys.Inventory) {
				// A ceremony's shares decrypt only the backups created after it.
				found["custodians/"+r.ID] = keys.InventoryEntry{Count: 1}
			}),
			none: noNeeds | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func auditLogKind() recordKind[directory.AuditLog] {
	return recordKind[directory.AuditLog]{
		number: 26, name: tableAuditLogs, recovery: recovery[directory.AuditLog]{class: classLocal},
		id:      func(r *directory.AuditLog) []string { return []string{r.Origin} },
		display: func(r *directory.AuditLog) (string, string) { return "audit log", r.Origin },
		none:    noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func auditMembershipKind() recordKind[directory.AuditMembership] {
	return recordKind[directory.AuditMembership]{
		number: 35, name: tableAuditMemberships, recovery: recovery[directory.AuditMembership]{class: classLocal},
		id: func(r *directory.AuditMembership) []string { return []string{numberKey(r.Number)} },
		display: func(r *directory.AuditMembership) (string, string) {
			return "audit membership", fmt.Sprint(r.Number)
		},
		none: noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

// transferFields returns the paths of the wrapped keys in the directory.KeyTransfer at the given path.
func transferFields(path string) []string {
	return []string{path + ".Master", path + ".WrapPrivate", path + ".WrapSecret"}
}
