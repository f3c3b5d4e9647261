package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// hsmLabel returns the label under which an HSM that cannot wrap keys would store the key of a version, or "" if the
// version is not HSM-protected or is destroyed.
func hsmLabel(v *keys.Version) string {
	if len(v.Wrapped) == 0 {
		return ""
	}
	return keys.ResidentLabel(v.Wrapped)
}

// labelInUse also checks the wrapped keys outside key versions, because a migration to an HSM that cannot wrap keys
// stores them as objects too.
func labelInUse(txn *memdb.Txn, label string) bool {
	if first[keys.Version](txn, tableVersions, indexLabel, label) != nil {
		return true
	}

	var blobs [][]byte
	if c := first[entity.Cluster](txn, tableCluster, indexID, ""); c != nil {
		blobs = append(blobs, c.CAKey)
		for _, a := range []*entity.Authority{c.APIAuthority, c.NextAuthority} {
			if a != nil {
				blobs = append(blobs, a.Key)
			}
		}
	}
	for _, m := range all[keys.LegacyMaster](txn, tableMasters, indexID) {
		blobs = append(blobs, m.Wrapped)
	}
	for _, i := range all[keys.Import](txn, tableImports, indexID) {
		blobs = append(blobs, i.Wrapped)
	}

	return slices.ContainsFunc(blobs, func(blob []byte) bool { return len(blob) > 0 && keys.ResidentLabel(blob) == label })
}

// checkHSMOnlyVersion validates a new version whose key exists only in an HSM.
func checkHSMOnlyVersion(txn *memdb.Txn, v *keys.Version) command.Outcome {
	switch {
	case !v.HSMOnly():
		return accepted
	case !since4(txn):
		return rejection(fault.Conflict, "resident and adopted keys require cluster protocol version 4")
	case !v.Resident():
		return accepted
	case first[keys.Deletion](txn, tableKeyDeletions, indexID, hsmLabel(v)) != nil:
		return rejection(fault.Conflict, "the HSM object of the new key is being deleted")
	}

	limit := first[entity.Tenant](txn, tableTenants, indexID, v.Tenant).EffectiveSettings().MaxResidentKeys()
	if (&View{txn: txn}).Tenant(v.Tenant).ResidentCount() >= int(limit) {
		return rejection(fault.Conflict, "the tenant has reached its limit of resident key versions")
	}
	return accepted
}

// scheduleKeyDeletions makes the nodes delete the HSM objects of versions that have just been destroyed or dropped. The
// arguments are the records from before that change. Wrapped keys are included, because the replicated state does not
// know whether they were migrated to an HSM that stores them as objects.
func scheduleKeyDeletions(txn *memdb.Txn, versions ...*keys.Version) {
	if !since4(txn) {
		return
	}

	for _, v := range versions {
		label := hsmLabel(v)
		// Two versions share a label if the same key was imported twice.
		if label != "" && !v.Adopted() && first[keys.Version](txn, tableVersions, indexLabel, label) == nil {
			put(txn, tableKeyDeletions, &keys.Deletion{Label: label})
		}
	}
}

func deleteOrphanedKey(txn *memdb.Txn, c command.DeleteOrphanedKey) command.Outcome {
	switch {
	case !keys.ValidResidentLabel(c.Label):
		return rejection(fault.Malformed, "the label is not that of a resident key")
	case labelInUse(txn, c.Label):
		return rejection(fault.Conflict, "the HSM object belongs to a key of this cluster")
	}

	put(txn, tableKeyDeletions, &keys.Deletion{Label: c.Label, Orphan: true, Foreign: c.Foreign})
	return accepted
}

// confirmKeyDeletions drops each deletion record once every member has confirmed it. A standalone node has no member
// record, so its confirmation is sufficient.
func confirmKeyDeletions(txn *memdb.Txn, c command.ConfirmKeyDeletions) command.Outcome {
	members := activeMembers(txn)
	for _, label := range c.Labels {
		d := first[keys.Deletion](txn, tableKeyDeletions, indexID, label)
		if d == nil {
			continue
		}

		var confirmed []string
		for _, m := range members {
			if m.ID == c.Node || slices.Contains(d.Confirmed, m.ID) {
				confirmed = append(confirmed, m.ID)
			}
		}

		if len(confirmed) == len(members) {
			drop(txn, tableKeyDeletions, d)
		} else {
			replace(txn, tableKeyDeletions, d, func(n *keys.Deletion) { n.Confirmed = confirmed })
		}
	}
	return accepted
}
