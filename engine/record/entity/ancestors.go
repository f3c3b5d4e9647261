package entity

import "slices"

// MaxAncestors limits the length of Cluster.RestoredFrom, which lists the backups from which this cluster and
// its predecessors were rebuilt.
const MaxAncestors = 16

// NextRestore returns the backup with which another cluster's RestoredFrom continues this cluster's. Positions in the two
// lists are not comparable, because each keeps only its last MaxAncestors entries.
func NextRestore(own, other []string) (backup string, found bool) {
	if len(own) > 0 {
		shared := slices.Index(other, own[len(own)-1])
		if shared < 0 {
			return "", false
		}
		other = other[shared+1:]
	}

	if len(other) == 0 {
		return "", false
	}
	return other[0], true
}
