package command

import "cryptoserve/engine/record/directory"

// BeginMasterKey starts the rotation to the next generation of the master key and wrapping keys. It is rejected while
// an earlier rotation is pending, unless that rotation's Maker has left the cluster and no member holds its keys;
// another node then generates them again. Since protocol version 4, Generation may skip numbers whose HSM labels are
// taken.
type BeginMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Maker      string `cbor:"2,keyasint"` // node that generates the keys
	RotateKeys bool   `cbor:"3,keyasint,omitempty"`
	At         int64  `cbor:"4,keyasint"`
	Tenant     string `cbor:"5,keyasint,omitempty"` // owning tenant; empty for the cluster
}

// AskMasterKey records a member's request for the keys of a generation, replacing its previous request.
type AskMasterKey struct {
	Generation uint32                  `cbor:"1,keyasint"`
	Node       string                  `cbor:"2,keyasint"`
	Request    directory.MasterRequest `cbor:"3,keyasint"`
}

// GiveMasterKey delivers the keys to a requesting member, wrapped for the transfer key whose SHA-256 is JoinKey.
type GiveMasterKey struct {
	Generation uint32                `cbor:"1,keyasint"`
	Node       string                `cbor:"2,keyasint"`
	JoinKey    [32]byte              `cbor:"3,keyasint"`
	Transfer   directory.KeyTransfer `cbor:"4,keyasint"`
}

// HoldMasterKey records that a member's HSM holds the keys. The generating node reports first and sets the key check
// values, which all other HSMs must match.
type HoldMasterKey struct {
	Generation uint32                   `cbor:"1,keyasint"`
	Node       string                   `cbor:"2,keyasint"`
	Check      directory.KeyCheckValues `cbor:"3,keyasint"`
	At         int64                    `cbor:"4,keyasint"`
}

// ActivateMasterKey makes a generation the one used for new keys. It is rejected unless every active member holds it.
type ActivateMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	At         int64  `cbor:"2,keyasint"`
}

// ResealKeys replaces stored keys with copies sealed under a newer master key. Keys that were changed or destroyed in
// the meantime are skipped.
type ResealKeys struct {
	Keys []ResealedKey `cbor:"1,keyasint"`
	At   int64         `cbor:"2,keyasint,omitempty"`
}

// ResealedKey is the new sealed key for the record identified by Of, Tenant and ID.
type ResealedKey struct {
	Of     SealedIn `cbor:"1,keyasint"`
	Tenant string   `cbor:"2,keyasint"`
	ID     string   `cbor:"3,keyasint"`
	Was    [32]byte `cbor:"4,keyasint"` // SHA-256 of the sealed key it replaces
	Sealed []byte   `cbor:"5,keyasint"`
}

// SealedIn identifies the type of record that holds a sealed key. The values are persisted.
type SealedIn uint8

// Record types that hold sealed keys.
const (
	InVersion     SealedIn = 1
	InApplication SealedIn = 2
	InLegacyKey   SealedIn = 3
)

// RetireMasterKey makes all nodes delete a generation from their HSMs. It is rejected while any record depends on the
// generation. Under dual control, the first operator's command only records the request.
type RetireMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	By         string `cbor:"2,keyasint"` // the operator
	At         int64  `cbor:"3,keyasint"`
	// Abandon deletes nothing. It also applies to a generation that records still need, if no member has it. Since
	// protocol version 4.
	Abandon bool `cbor:"4,keyasint,omitempty"`
}

// CancelRotation ends the rotation to a generation that is not active yet.
type CancelRotation struct {
	Generation uint32 `cbor:"1,keyasint"`
	At         int64  `cbor:"2,keyasint"`
}

// LoseMasterKey records that a generation has disappeared from a member's HSM.
type LoseMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// DropMasterKey records that a member has deleted a retired generation from its HSM.
type DropMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// CoverDisk records that a member has encrypted its disk under a generation and no longer needs earlier ones for it,
// except generation 1.
type CoverDisk struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// PrepareAuthority publishes the next CA for API certificates. It is rejected while another CA is pending.
type PrepareAuthority struct {
	Next directory.Authority `cbor:"1,keyasint"`
}

// UseAuthority switches the API certificates to the prepared CA.
type UseAuthority struct {
	At int64 `cbor:"1,keyasint"`
}
