package directory

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"cryptoserve/engine/format/lp"
)

// MasterKey is a generation of the keys that every node's token has, the master key and the wrapping keys, from the second on. The first has
// no record: every token of the cluster came with it.
type MasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Maker      string `cbor:"2,keyasint"` // the node whose token makes it
	BeganAt    int64  `cbor:"3,keyasint"`
	// Check is of the keys; empty until they are made.
	Check KeyCheckValues `cbor:"4,keyasint"`
	// ActiveAt is since when new keys are made under it; 0 is not yet.
	ActiveAt int64 `cbor:"5,keyasint,omitempty"`
	// RotateKeys gives every context and named key a new version once it is active.
	RotateKeys bool `cbor:"6,keyasint,omitempty"`
	// Holders are the nodes whose tokens have the keys, or ask for them, in order of id. Removed ones stay: they still have them.
	Holders []MasterHolder `cbor:"7,keyasint,omitempty"`
	// RetiredAt is since when no token needs it: the nodes delete it. 0 is not yet.
	RetiredAt int64 `cbor:"8,keyasint,omitempty"`
	// RetireBy is the operator who asked for that, at RetireAskedAt, while another one has to.
	RetireBy      string `cbor:"9,keyasint,omitempty"`
	RetireAskedAt int64  `cbor:"10,keyasint,omitempty"`
	// Tenant is whose keys alone are made under it; empty is the cluster's, for what belongs to no tenant and for tenants without one.
	Tenant string `cbor:"11,keyasint,omitempty"`
	// LeftAt is when the last stored key so far was taken from it and sealed under a later one: backups from before may have keys under it.
	LeftAt int64 `cbor:"12,keyasint,omitempty"`
	// Abandon means that the retirement, requested or completed, deletes nothing. Since protocol version 4.
	Abandon bool `cbor:"13,keyasint,omitempty"`
}

// Pending reports whether the rotation to this generation is in progress.
func (m *MasterKey) Pending() bool { return m.ActiveAt == 0 && m.RetiredAt == 0 }

// Live reports whether the generation was activated and is not retired.
func (m *MasterKey) Live() bool { return m.ActiveAt != 0 && m.RetiredAt == 0 }

// Canceled reports whether the rotation to this generation was canceled, at RetiredAt.
func (m *MasterKey) Canceled() bool { return m.ActiveAt == 0 && m.RetiredAt != 0 }

// Abandoned reports whether the generation was retired without deleting its keys.
func (m *MasterKey) Abandoned() bool { return m.Abandon && m.RetiredAt != 0 }

// RetireRequester returns the ID of the operator whose matching request awaits a second approver, or "".
func (m *MasterKey) RetireRequester(at int64, abandon bool) string {
	if m.RetireAskedAt+RetireRequestLifetime > at && m.Abandon == abandon {
		return m.RetireBy
	}
	return ""
}

// RetireRequestLifetime is for how long, in milliseconds, a request to retire a master key waits for the second operator.
const RetireRequestLifetime = 24 * 60 * 60 * 1000

// MasterHolder is one node with the keys of a generation, or on the way to them.
type MasterHolder struct {
	Node   string `cbor:"1,keyasint"`
	HeldAt int64  `cbor:"2,keyasint,omitempty"` // since when its token has them; 0 is not yet
	// Request is what the node asks with, and Transfer the keys, wrapped for it. Neither is left once the node has them.
	Request  *MasterRequest `cbor:"3,keyasint,omitempty"`
	Transfer *KeyTransfer   `cbor:"4,keyasint,omitempty"`
	// Covers says that nothing on the node's disk is sealed under an earlier generation alone.
	Covers bool `cbor:"5,keyasint,omitempty"`
}

// MasterRequest is what a node asks for the keys of a generation with: a key that its token made for them, signed by the node key that was
// compared when the node joined.
type MasterRequest struct {
	NodeKey   []byte `cbor:"1,keyasint"` // both SubjectPublicKeyInfo, DER
	JoinKey   []byte `cbor:"2,keyasint"`
	OAEP      string `cbor:"3,keyasint"`
	Signature []byte `cbor:"4,keyasint"` // ASN.1 DER
}

// Digest is what the node key signs: SHA-256 over lp("cryptoserve/master-request/1") lp(cluster id) lp(node id) uint32(generation) lp(join
// key) lp(hash).
func (r *MasterRequest) Digest(cluster, node string, generation uint32) [32]byte {
	b := lp.Append(lp.Append(lp.Append(nil, "cryptoserve/master-request/1"), cluster), node)
	b = binary.BigEndian.AppendUint32(b, generation)
	return sha256.Sum256(lp.Append(lp.Append(b, string(r.JoinKey)), r.OAEP))
}

// Generated reports whether the keys are there, in one token at least.
func (m *MasterKey) Generated() bool { return len(m.Check.Master) > 0 }

// Holder returns what is known of a node; nil is nothing.
func (m *MasterKey) Holder(node string) *MasterHolder {
	if i := slices.IndexFunc(m.Holders, func(h MasterHolder) bool { return h.Node == node }); i >= 0 {
		return &m.Holders[i]
	}
	return nil
}

// Held reports whether a node's token has the keys.
func (m *MasterKey) Held(node string) bool {
	h := m.Holder(node)
	return h != nil && h.HeldAt != 0
}

// Without returns a copy of the record without the entry for a node.
func (m *MasterKey) Without(node string) *MasterKey {
	next := *m
	next.Holders = slices.DeleteFunc(slices.Clone(m.Holders), func(o MasterHolder) bool { return o.Node == node })
	return &next
}

// With returns a copy of the record with another entry for a node.
func (m *MasterKey) With(h MasterHolder) *MasterKey {
	next := m.Without(h.Node)
	next.Holders = append(next.Holders, h)
	slices.SortFunc(next.Holders, func(a, b MasterHolder) int { return strings.Compare(a.Node, b.Node) })
	return next
}
