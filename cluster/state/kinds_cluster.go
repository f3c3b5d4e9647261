package state

import (
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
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

func clusterKind() recordKind[entity.Cluster] {
	return recordKind[entity.Cluster]{
		number:   1,
		name:     tableCluster,
		recovery: recovery[entity.Cluster]{class: classLocal},
		id:       func(*entity.Cluster) []string { return []string{""} },
		display:  func(r *entity.Cluster) (string, string) { return "cluster", r.ID },
		material: &keyMaterial[entity.Cluster]{
			fields: []string{"CAKey", "APIAuthority.Key", "NextAuthority.Key"},
			needs: func(r *entity.Cluster, count needCounter) {
				count.one(keys.AuthorityUnder(r.CAKey), keys.NeedNodeAuthority)
				for _, a := range []*entity.Authority{r.APIAuthority, r.NextAuthority} {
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
		number:   41,
		name:     tableHistory,
		recovery: recovery[history]{class: classLocal},
		id:       func(*history) []string { return []string{""} },
		display:  func(*history) (string, string) { return "history", "" },
		none:     noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func clusterSettingsKind() recordKind[entity.ClusterSettings] {
	return recordKind[entity.ClusterSettings]{
		number:   43,
		name:     tableClusterSettings,
		recovery: clusterSettingsRecovery(),
		id:       func(*entity.ClusterSettings) []string { return []string{""} },
		display: func(r *entity.ClusterSettings) (string, string) {
			return "cluster settings revision", fmt.Sprint(r.Revision)
		},
		material: &keyMaterial[entity.ClusterSettings]{
			fields: []string{"Secrets"},
			needs: func(r *entity.ClusterSettings, count needCounter) {
				count.sealed(r.Secrets, keys.NeedSettings, keys.StateUnknown)
			},
			// The settings belong to no tenant. Command ResealSettings covers them.
			none: noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func settingsRequestKind() recordKind[entity.SettingsRequest] {
	return recordKind[entity.SettingsRequest]{
		number:   44,
		name:     tableSettingsRequests,
		recovery: recovery[entity.SettingsRequest]{class: classEphemeral},
		id:       func(*entity.SettingsRequest) []string { return []string{""} },
		display:  func(r *entity.SettingsRequest) (string, string) { return "settings request", r.ID },
		material: &keyMaterial[entity.SettingsRequest]{
			fields: []string{"Settings.Secrets"},
			needs: func(r *entity.SettingsRequest, count needCounter) {
				count.sealed(r.Settings.Secrets, keys.NeedSettings, keys.StateUnknown)
			},
			none: noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func memberKind() recordKind[entity.Member] {
	return recordKind[entity.Member]{
		number:   18,
		name:     tableMembers,
		recovery: recovery[entity.Member]{class: classLocal},
		id:       func(r *entity.Member) []string { return []string{r.ID} },
		display:  func(r *entity.Member) (string, string) { return "node", r.Name },
		material: &keyMaterial[entity.Member]{
			totalNeeds: countDiskNeeds,
			// The record holds no key, and each node re-encrypts its own disk.
			none: noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func joinInvitationKind() recordKind[entity.JoinInvitation] {
	return recordKind[entity.JoinInvitation]{
		number:   19,
		name:     tableJoinCodes,
		recovery: recovery[entity.JoinInvitation]{class: classLocal},
		id:       func(r *entity.JoinInvitation) []string { return []string{r.ID} },
		indexes: secondaryIndexes[entity.JoinInvitation]{
			indexCode: {unique: true, of: func(r *entity.JoinInvitation) []string {
				return []string{string(r.Hash[:])}
			}},
		},
		display: func(r *entity.JoinInvitation) (string, string) { return "join invitation", r.ID },
		none:    noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func joinKind() recordKind[entity.Join] {
	return recordKind[entity.Join]{
		number:   20,
		name:     tableJoins,
		recovery: recovery[entity.Join]{class: classLocal},
		id:       func(r *entity.Join) []string { return []string{r.ID} },
		display:  func(r *entity.Join) (string, string) { return "join request", r.ID },
		material: &keyMaterial[entity.Join]{
			// The transfer is wrapped for the HSM of the joining node.
			underOtherKeys: transferFields("Transfer"),
			none:           noNeeds | noInventory | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func backupRunKind() recordKind[entity.BackupRun] {
	return recordKind[entity.BackupRun]{
		number:   21,
		name:     tableBackupRuns,
		recovery: recovery[entity.BackupRun]{class: classLocal},
		id:       func(r *entity.BackupRun) []string { return []string{r.ID} },
		display:  func(r *entity.BackupRun) (string, string) { return "backup run", r.ID },
		none:     noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func outcomeKind() recordKind[StoredOutcome] {
	return recordKind[StoredOutcome]{
		number:   22,
		name:     tableOutcomes,
		recovery: recovery[StoredOutcome]{class: classLocal},
		id:       func(r *StoredOutcome) []string { return []string{string(r.ID[:])} },
		indexes: secondaryIndexes[StoredOutcome]{
			indexLogIndex: {unique: true, of: func(r *StoredOutcome) []string {
				return []string{logIndexKey(r.Index)}
			}},
		},
		display: func(r *StoredOutcome) (string, string) { return "outcome of log entry", fmt.Sprint(r.Index) },
		none:    noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func masterKeyKind() recordKind[entity.MasterKey] {
	return recordKind[entity.MasterKey]{
		number:   24,
		name:     tableMasterKeys,
		recovery: recovery[entity.MasterKey]{class: classMasterKey},
		id:       func(r *entity.MasterKey) []string { return []string{numberKey(r.Generation)} },
		display: func(r *entity.MasterKey) (string, string) {
			return "master key generation", fmt.Sprint(r.Generation)
		},
		owner:          func(r *entity.MasterKey) (string, string) { return r.Tenant, "" },
		tenantDeletion: tenantDeletion{kept: "the key stays in the HSMs until an operator retires it"},
		material: &keyMaterial[entity.MasterKey]{
			// Each transfer is wrapped for the HSM of one node.
			underOtherKeys: transferFields("Holders.Transfer"),
			inventory: func(r *entity.MasterKey, found keys.Inventory) {
				if r.ActiveAt != 0 && r.RetiredAt == 0 {
					found.Add(fmt.Sprintf("master/%d", r.Generation), 1, 0)
				}
			},
			none: noNeeds | noKeysUnder | noReseal,
		},
		none: noQuota | noCheck | noDeadline,
	}
}

func custodiansKind() recordKind[entity.Custodians] {
	return recordKind[entity.Custodians]{
		number:   25,
		name:     tableCustodians,
		recovery: recovery[entity.Custodians]{class: classMasterKey},
		id:       func(*entity.Custodians) []string { return []string{""} },
		display:  func(r *entity.Custodians) (string, string) { return "custodian ceremony", r.ID },
		material: &keyMaterial[entity.Custodians]{
			// The transfers are wrapped under the recovery key, whose private key is sealed under the shared secret.
			underOtherKeys: append(transferFields("Keys.Transfer"), "PrivateKey"),
			inventory: func(r *entity.Custodians, found keys.Inventory) {
				// A ceremony's shares decrypt only the backups created after it.
				found.Add("custodians/"+r.ID, 1, 0)
			},
			none: noNeeds | noKeysUnder | noReseal,
		},
		none: noOwner | noQuota | noCheck | noDeadline,
	}
}

func auditLogKind() recordKind[entity.AuditLog] {
	return recordKind[entity.AuditLog]{
		number:   26,
		name:     tableAuditLogs,
		recovery: recovery[entity.AuditLog]{class: classLocal},
		id:       func(r *entity.AuditLog) []string { return []string{r.Origin} },
		display:  func(r *entity.AuditLog) (string, string) { return "audit log", r.Origin },
		none:     noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

func auditMembershipKind() recordKind[entity.AuditMembership] {
	return recordKind[entity.AuditMembership]{
		number:   35,
		name:     tableAuditMemberships,
		recovery: recovery[entity.AuditMembership]{class: classLocal},
		id:       func(r *entity.AuditMembership) []string { return []string{numberKey(r.Number)} },
		display: func(r *entity.AuditMembership) (string, string) {
			return "audit membership", fmt.Sprint(r.Number)
		},
		none: noOwner | noQuota | noCheck | noMaterial | noDeadline,
	}
}

// transferFields returns the paths of the wrapped keys in the entity.KeyTransfer at the given path.
func transferFields(path string) []string {
	return []string{path + ".Master", path + ".WrapPrivate", path + ".WrapSecret"}
}

func clusterSettingsRecovery() recovery[entity.ClusterSettings] {
	return recovery[entity.ClusterSettings]{
		class: classAccess,
		replaced: func(txn *memdb.Txn, old, next *entity.ClusterSettings) {
			if old.Revision != next.Revision {
				dropAll(txn, tableSettingsRequests, indexID)
			}
		},
	}
}
