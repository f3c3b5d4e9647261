package keys

import (
	"iter"
	"math"
	"sort"
)

// VersionIndex finds the key versions of one tenant.
type VersionIndex interface {
	VersionNumbered(context, keyName string, number uint32) *Version
	VersionsBelow(context, keyName string, number uint32) iter.Seq[*Version]
}

// Superseded reports whether v was deactivated by the creation of its successor, not by an administrator or a restore.
// A rotation and an import record the same time for both events.
func (v *Version) Superseded(index VersionIndex) bool {
	if v.State != Deactivated {
		return false
	}

	next := v.Successor(index)
	return next != nil && next.CreatedAt == v.DeactivatedAt
}

// Successor returns the version of v's key with the next higher number, or nil.
func (v *Version) Successor(index VersionIndex) *Version {
	next := index.VersionNumbered(v.Context, v.KeyName, v.Number+1)
	if next == nil { // a recovery may have left a gap
		_ = sort.Search(math.MaxInt32, func(n int) bool {
			for newest := range index.VersionsBelow(v.Context, v.KeyName, uint32(n)+1) { // #nosec G115 -- n has 31 bits
				if newest.Number > v.Number {
					next = newest
				}
				return newest.Number > v.Number
			}
			return false
		})
	}
	return next
}
