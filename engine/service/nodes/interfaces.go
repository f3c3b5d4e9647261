package nodes

import (
	"context"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Raft provides the Raft status of the cluster's members and transfers leadership.
type Raft interface {
	// Nodes returns the current status of each active member, including this node, sorted by ID. A member that does not
	// respond in time is reported as unreachable.
	Nodes(ctx context.Context) []entity.NodeStatus
	// Digests returns each member's state digest, at a common Raft index if all members reach one in time.
	Digests(ctx context.Context) []entity.NodeDigest
	// TransferLeadership transfers leadership to the member with the given ID. An empty ID selects any up-to-date
	// member.
	TransferLeadership(ctx context.Context, to string) error
}

// KeyExporter wraps the keys in this node's HSM for transfer to a joining node's HSM.
type KeyExporter interface {
	// TransferKeys wraps the master key and the wrapping keys under joinKey, a DER SubjectPublicKeyInfo, using RSA-OAEP
	// with the given hash.
	TransferKeys(ctx context.Context, joinKey []byte, oaepHash algs.Name) (entity.KeyTransfer, error)
	// KeyCheckValues returns the check values of the keys in the HSM.
	KeyCheckValues() entity.KeyCheckValues
}

// MasterKeyStore manages the master key generations in this node's HSM. A generation is one numbered version of a
// master key, together with its wrapping keys.
type MasterKeyStore interface {
	// MasterKeys returns the check values of every master key generation loaded from the HSM. FindMasterKeys searches
	// the HSM for a generation that is not loaded yet, such as one added by another node or an operator.
	MasterKeys() map[uint32]entity.KeyCheckValues
	FindMasterKeys(ctx context.Context, generation uint32) error
	// GenerateMasterKey generates the keys of a master key generation in the HSM, reusing any that already exist.
	GenerateMasterKey(ctx context.Context, generation uint32) error
	// RequestMasterKey generates a transfer key pair and returns a request that is signed by the node key. The request
	// asks another node to wrap the master key generation under the public transfer key.
	RequestMasterKey(ctx context.Context, generation uint32) (entity.MasterRequest, error)
	// WrapMasterKey wraps the keys of a master key generation under the public key in a request. ReceiveMasterKey
	// unwraps the result into the requesting node's HSM.
	WrapMasterKey(ctx context.Context, generation uint32, in *entity.MasterRequest) (entity.KeyTransfer, error)
	ReceiveMasterKey(ctx context.Context, generation uint32, in *entity.KeyTransfer) error
	// DropMasterKey deletes a retired master key generation from the HSM. DiscardMasterKey deletes the keys that this
	// cluster created for a canceled rotation.
	DropMasterKey(ctx context.Context, generation uint32) error
	DiscardMasterKey(ctx context.Context, generation uint32) error
	// MasterKeyCreator reports which cluster created the keys of a master key generation in the HSM.
	MasterKeyCreator(ctx context.Context, generation uint32) (keys.Creator, error)
	// InheritedKeys reports whether the cluster started with another cluster's master key.
	InheritedKeys() bool
	// CanGenerateMasterKey and CanWrapMasterKey return an error if it is already known that GenerateMasterKey or
	// WrapMasterKey, respectively, would fail. They have no side effects.
	CanGenerateMasterKey(ctx context.Context, generation uint32) error
	CanWrapMasterKey() error
}
