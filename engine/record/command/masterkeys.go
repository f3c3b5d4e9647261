package command

import "cryptoserve/engine/record/directory"

// BeginMasterKey begins the next generation of the master key and the wrapping keys. It is refused while one before is not active, unless no
// member has that and its maker is no member any more: then another node generates it again. Since protocol
// version 4, Generation may skip numbers whose labels are taken.
type BeginMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Maker      string `cbor:"2,keyasint"` // a node
	RotateKeys bool   `cbor:"3,keyasint,omitempty"`
	At         int64  `cbor:"4,keyasint"`
	Tenant     string `cbor:"5,keyasint,omitempty"` // whose own it is; empty is the cluster's
}

// AskMasterKey has a member ask for the keys of a generation. Another request of it takes the place of the one before.
type AskMasterKey struct {
	Generation uint32                  `cbor:"1,keyasint"`
	Node       string                  `cbor:"2,keyasint"`
	Request    directory.MasterRequest `cbor:"3,keyasint"`
}

// GiveMasterKey has the keys for a member that asks, wrapped for the key with this SHA-256.
type GiveMasterKey struct {
	Generation uint32                `cbor:"1,keyasint"`
	Node       string                `cbor:"2,keyasint"`
	JoinKey    [32]byte              `cbor:"3,keyasint"`
	Transfer   directory.KeyTransfer `cbor:"4,keyasint"`
}

// HoldMasterKey says that a member's token has the keys. The maker is first and says which they are; any other token must have the same.
type HoldMasterKey struct {
	Generation uint32                   `cbor:"1,keyasint"`
	Node       string                   `cbor:"2,keyasint"`
	Check      directory.KeyCheckValues `cbor:"3,keyasint"`
	At         int64                    `cbor:"4,keyasint"`
}

// ActivateMasterKey has new keys made under a generation from here on. It is refused unless every active member has the keys.
type ActivateMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	At         int64  `cbor:"2,keyasint"`
}

// ResealKeys puts stored keys that were sealed anew, under a later master key, in the place of what is stored of them. One that was changed or
// destroyed meanwhile is left as it is.
type ResealKeys struct {
	Keys []ResealedKey `cbor:"1,keyasint"`
	At   int64         `cbor:"2,keyasint,omitempty"`
}

// ResealedKey is one such key, as the record has it that belongs to its tenant and has this id.
type ResealedKey struct {
	Of     SealedIn `cbor:"1,keyasint"`
	Tenant string   `cbor:"2,keyasint"`
	ID     string   `cbor:"3,keyasint"`
	Was    [32]byte `cbor:"4,keyasint"` // SHA-256 of what it replaces
	Sealed []byte   `cbor:"5,keyasint"`
}

// SealedIn says which kind of record a sealed key stands in. The numbers are persisted.
type SealedIn uint8

// The kinds.
const (
	InVersion     SealedIn = 1
	InApplication SealedIn = 2
	InLegacyKey   SealedIn = 3
)

// RetireMasterKey has all nodes delete a generation from their tokens. It is refused while anything needs it. Where that takes two operators the
// first one only asks for it.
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

// DropMasterKey says that a member's token does not have a retired generation any more.
type DropMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// CoverDisk says that a member has sealed its disk under a generation, and needs no earlier one for it but the first.
type CoverDisk struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// PrepareAuthority announces the next CA for the certificates of the API. It is refused while another one is announced.
type PrepareAuthority struct {
	Next directory.Authority `cbor:"1,keyasint"`
}

// UseAuthority has the nodes show certificates of the CA that was announced.
type UseAuthority struct {
	At int64 `cbor:"1,keyasint"`
}
