package entity

// AuditLog records the verification keys and latest signed checkpoint of a node's audit log. It is kept after the node
// is removed.
type AuditLog struct {
	Node   string `cbor:"1,keyasint"`
	Origin string `cbor:"2,keyasint"` // the log's name in its checkpoints
	// Keys are the public keys that verify this node's checkpoints. Witness is the public key that verifies this node's
	// cosignatures on other nodes' checkpoints. All are in the C2SP signed-note verifier key format.
	Keys    []string `cbor:"3,keyasint"`
	Witness string   `cbor:"4,keyasint"`
	Size    int64    `cbor:"5,keyasint"` // number of records in the Merkle tree
	Root    [32]byte `cbor:"6,keyasint"`
	// Checkpoint is the tree head, signed by the node and cosigned by other nodes.
	Checkpoint []byte `cbor:"7,keyasint"`
	At         int64  `cbor:"8,keyasint"` // when it was signed, in Unix milliseconds
}

// Limits of an AuditLog.
const (
	CheckpointMax = 64 << 10
	auditNameMax  = 512
	auditKeysMax  = 4
)

// Valid reports whether the record is complete and within its size limits.
func (l *AuditLog) Valid() bool {
	if !ValidNodeID(l.Node) || l.Origin == "" || len(l.Origin) > auditNameMax || len(l.Witness) > auditNameMax || len(l.Keys) == 0 || len(l.Keys) > auditKeysMax {
		return false
	}
	for _, k := range l.Keys {
		if k == "" || len(k) > auditNameMax {
			return false
		}
	}
	return l.Size >= 0 && len(l.Checkpoint) > 0 && len(l.Checkpoint) <= CheckpointMax && l.At > 0
}
