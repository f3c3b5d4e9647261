// Package stamp orders the writes of clusters that have diverged, without a clock.
//
// A history is an unbroken sequence of writes. A new cluster starts one, and so does every recovery that may have lost
// writes: a site restore, a promotion, a forced new cluster and a resume that accepts data loss. A Stamp names one
// write, and a Vector says which writes a state has seen. If a state lacks a record although it has seen the write that
// created it, the record was deleted. Otherwise, it was lost.
//
// From protocol version 7 on, a cold start renews the history: it continues under a new ID, in case the disks were rolled
// back. The origin of a history is the ID that it had before all renewals.
//
// Only the state machine assigns stamps, from cluster protocol version 5 on.
package stamp

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"slices"
)

// NewHistory returns a random history ID, which is not 0.
func NewHistory() uint64 {
	var random [8]byte
	rand.Read(random[:])
	return binary.BigEndian.Uint64(random[:]) | 1
}

// precautionMask covers the bits that are 0 in the ID of a precaution. Other IDs are odd, or from NewRollback.
const precautionMask = 0xffff

// NewPrecautionID returns a random ID for the history that command.NewPrecaution starts. The ID carries that mark because
// protocol version 8 has no field for it.
func NewPrecautionID() uint64 { return NewHistory()&^precautionMask | (precautionMask + 1) }

// IsPrecaution reports whether a history ID is from NewPrecautionID.
func IsPrecaution(history uint64) bool { return history != 0 && history&precautionMask == 0 }

// Stamp is a position in a history. The zero value stands for any write before protocol version 5.
type Stamp struct {
	History uint64 `cbor:"1,keyasint"`
	Count   uint64 `cbor:"2,keyasint"`
}

// IsZero reports whether s is the zero value.
func (s Stamp) IsZero() bool { return s.History == 0 }

// Set holds the stamps of one record.
type Set struct {
	Born Stamp `cbor:"1,keyasint,omitzero"`
	// Changed is the latest change after the record's creation. Bookkeeping, such as counting messages, is not a change.
	Changed Stamp `cbor:"2,keyasint,omitzero"`
	// RolledBack means that a restore has restricted the record since Last, only because the backup was older. Nobody
	// revoked anything, so a backup with the same Last may undo that.
	RolledBack bool `cbor:"3,keyasint,omitempty"`
}

// Last returns the stamp of the record's latest change, or of its creation.
func (s Set) Last() Stamp { return cmp.Or(s.Changed, s.Born) }

// Vector holds the latest stamp that a state has seen of each history, sorted by history.
type Vector []Stamp

// Covers reports whether the vector includes all the given writes.
func (v Vector) Covers(stamps ...Stamp) bool {
	for _, s := range stamps {
		if i, found := v.find(s); !found || v[i].Count < s.Count {
			return false
		}
	}
	return true
}

// With returns a copy of the vector that also includes the given writes.
func (v Vector) With(stamps ...Stamp) Vector {
	v = slices.Clone(v)
	for _, s := range stamps {
		if i, found := v.find(s); found {
			v[i].Count = max(v[i].Count, s.Count)
		} else {
			v = slices.Insert(v, i, s)
		}
	}
	return v
}

func (v Vector) find(s Stamp) (int, bool) {
	return slices.BinarySearchFunc(v, s, func(a, b Stamp) int { return cmp.Compare(a.History, b.History) })
}
