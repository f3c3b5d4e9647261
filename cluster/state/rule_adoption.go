package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// checkAdoption validates a new version of a named key if either of them is adopted.
func checkAdoption(txn *memdb.Txn, o *keys.NamedKey, v *keys.Version) command.Outcome {
	if !o.Adopted && !v.Adopted() {
		return accepted
	}
	if _, ok := keys.ParseAdopted(v.Wrapped); !ok || !o.Adopted {
		return rejection(fault.Conflict, "a key cannot have both adopted and other versions")
	}

	for _, other := range all[keys.Version](txn, tableVersions, indexHSMOnly, "adopted") {
		if v.AdoptionConflict(other) != keys.NoConflict {
			return rejection(fault.Conflict, "the key pair is already adopted: for another purpose, as a "+
				"compromised version, or as this key's active version")
		}
	}
	return accepted
}
