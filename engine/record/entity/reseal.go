package entity

import "slices"

// ResealRequest is one operator's request to reseal the data keys of a master key generation. A generation has at most
// one.
type ResealRequest struct {
	Generation uint32 `cbor:"1,keyasint"`
	// Targets lists the generations under which the keys are to be sealed, sorted. The requester has confirmed the
	// off-site copies of exactly these.
	Targets []uint32 `cbor:"2,keyasint"`
	By      string   `cbor:"3,keyasint"`
	At      int64    `cbor:"4,keyasint"`
}

// Expiry returns the time at which the request expires.
func (r ResealRequest) Expiry() int64 { return r.At + RetireRequestLifetime }

// ResealRequests returns the stored requests of all generations, including expired ones.
func ResealRequests(masters []*MasterKey) (requests []ResealRequest) {
	for _, m := range masters {
		requests = append(requests, m.ResealRequests...)
	}
	return requests
}

// PendingReseal returns the request for a generation and targets that awaits a second approver at the given time, or
// nil.
func PendingReseal(masters []*MasterKey, generation uint32, targets []uint32, at int64) *ResealRequest {
	for _, r := range ResealRequests(masters) {
		if r.Generation == generation && slices.Equal(r.Targets, targets) && r.Expiry() > at {
			return &r
		}
	}
	return nil
}

// Reseals reports whether operators have agreed to move the data keys of a generation to m, which may be nil.
func (m *MasterKey) Reseals(generation uint32) bool {
	return m != nil && slices.Contains(m.ResealsFrom, generation)
}

// HeldEverywhere reports whether every active member holds m, and the custodians too, unless they are nil.
func (m *MasterKey) HeldEverywhere(members []*Member, custodians *Custodians) bool {
	escrowed := custodians == nil || custodians.Has(m)
	return escrowed && len(m.Lacking(members)) == 0
}
