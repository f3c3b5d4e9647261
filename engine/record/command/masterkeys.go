package command

import "cryptoserve/engine/record/entity"

// BeginMasterKey starts the rotation to the next generation of the master key and wrapping keys. In protocol version 4
// and later, Generation may skip numbers whose HSM labels are already in use.
//
// The command is normally rejected while an earlier rotation is pending. The exception is a rotation that cannot
// finish, because the node chosen to generate the keys has left the cluster and no member holds them. The command then
// restarts that rotation, and the node in the Maker field generates the keys.
type BeginMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Maker      string `cbor:"2,keyasint"` // node that generates the keys
	RotateKeys bool   `cbor:"3,keyasint,omitempty"`
	At         int64  `cbor:"4,keyasint"`
	Tenant     string `cbor:"5,keyasint,omitempty"` // owning tenant; empty for the cluster
}

// AskMasterKey records a member's request for the keys of a master key generation, replacing its previous request.
type AskMasterKey struct {
	Generation uint32               `cbor:"1,keyasint"`
	Node       string               `cbor:"2,keyasint"`
	Request    entity.MasterRequest `cbor:"3,keyasint"`
}

// GiveMasterKey delivers the keys of a master key generation to a member that requested them. They are wrapped under
// the public key from that member's request, and JoinKey is the SHA-256 of that public key.
type GiveMasterKey struct {
	Generation uint32             `cbor:"1,keyasint"`
	Node       string             `cbor:"2,keyasint"`
	JoinKey    [32]byte           `cbor:"3,keyasint"`
	Transfer   entity.KeyTransfer `cbor:"4,keyasint"`
}

// HoldMasterKey records that a member's HSM holds the keys of a master key generation. The node that generated them
// reports first and sets the key check values, which all other HSMs must match.
type HoldMasterKey struct {
	Generation uint32                `cbor:"1,keyasint"`
	Node       string                `cbor:"2,keyasint"`
	Check      entity.KeyCheckValues `cbor:"3,keyasint"`
	At         int64                 `cbor:"4,keyasint"`
}

// ActivateMasterKey makes a master key generation the one used for new keys. It is rejected unless every active
// member's HSM holds that generation.
type ActivateMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	At         int64  `cbor:"2,keyasint"`
	// KeepLookups sets entity.MasterKey.KeepsLookups.
	KeepLookups bool `cbor:"3,keyasint,omitempty" since:"9"`
}

// ResealKeys replaces stored keys with copies that are encrypted under a newer master key. Keys that were changed or
// destroyed in the meantime are skipped. From protocol version 8 on, it also stores the derived keys of a generation
// that operators have asked to reseal; see RetireMasterKey.ResealUnder.
type ResealKeys struct {
	Keys []ResealedKey `cbor:"1,keyasint"`
	At   int64         `cbor:"2,keyasint,omitempty"`
}

// ResealedKey is one stored key, re-encrypted under a newer master key. The fields "Of", "Tenant" and "ID" identify the
// record that holds the key.
type ResealedKey struct {
	Of     SealedIn `cbor:"1,keyasint"`
	Tenant string   `cbor:"2,keyasint"`
	ID     string   `cbor:"3,keyasint"`
	Was    [32]byte `cbor:"4,keyasint"` // SHA-256 of the encrypted key that Sealed replaces, which may be empty
	Sealed []byte   `cbor:"5,keyasint"`
}

// SealedIn identifies the type of record that holds an encrypted (sealed) key. The values are persisted.
type SealedIn uint8

// Record types that hold sealed keys.
const (
	InVersion     SealedIn = 1
	InApplication SealedIn = 2
	InLegacyKey   SealedIn = 3
	InSecret      SealedIn = 4 // the ID is that of entity.SecretVersion
)

// RetireMasterKey makes all nodes delete a master key generation from their HSMs. It is rejected while any record
// depends on the generation. Under dual control, the first operator's command only records the request.
type RetireMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	By         string `cbor:"2,keyasint"` // the operator
	At         int64  `cbor:"3,keyasint"`
	// Abandon retires the master key generation without deleting any copy of its keys. It is meant for lost keys: if no
	// member's HSM holds the generation, it can be abandoned even while records depend on it. Abandon requires protocol
	// version 4.
	Abandon bool `cbor:"4,keyasint,omitempty"`
	// Rejects, if not 0, retires nothing, and drops the request that was made at this time.
	Rejects int64 `cbor:"5,keyasint,omitempty" since:"6"`
	// ResealUnder, if not empty, retires nothing, and lets the generation's data keys move to these active generations,
	// which are sorted. Generation may then be 1, and Rejects refers to an entity.ResealRequest.
	ResealUnder []uint32 `cbor:"6,keyasint,omitempty" since:"8"`
}

// CancelRotation cancels the rotation to a master key generation that is not active yet.
type CancelRotation struct {
	Generation uint32 `cbor:"1,keyasint"`
	At         int64  `cbor:"2,keyasint"`
}

// WaiveStandbys lets existing keys move to an active master key generation although the given standbys lack it.
type WaiveStandbys struct {
	Generation uint32   `cbor:"1,keyasint"`
	Standbys   []string `cbor:"2,keyasint"` // member IDs
}

// LoseMasterKey records that a master key generation has disappeared from a member's HSM.
type LoseMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// DropMasterKey records that a member has deleted a retired master key generation from its HSM.
type DropMasterKey struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// RecordDiskGeneration records that a member has re-encrypted its Raft log and snapshots under a master key generation.
// Reading the member's disk then requires only that generation and generation 1, which always encrypts the replicated
// data.
type RecordDiskGeneration struct {
	Generation uint32 `cbor:"1,keyasint"`
	Node       string `cbor:"2,keyasint"`
}

// PrepareAuthority publishes the next CA for API certificates. It is rejected while another CA is pending.
type PrepareAuthority struct {
	Next entity.Authority `cbor:"1,keyasint"`
}

// UseAuthority switches the API certificates to the prepared CA.
type UseAuthority struct {
	At int64 `cbor:"1,keyasint"`
}
