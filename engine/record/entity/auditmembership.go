package entity

// AuditMembership records which nodes signed and cosigned the audit logs between two membership changes. Trust policies
// use it to verify evidence from that time. It is stored from cluster protocol version 4.
type AuditMembership struct {
	Number  uint32      `cbor:"1,keyasint"` // position in the history
	Cluster string      `cbor:"2,keyasint"` // an earlier cluster's ID if this cluster was restored from its backup
	Until   int64       `cbor:"3,keyasint"` // when it ended, in Unix milliseconds; 0 for the current membership
	Nodes   []AuditNode `cbor:"4,keyasint"`
	// Derived is set if the membership ended before protocol version 4, so that the sizes of its logs are unknown.
	Derived bool `cbor:"5,keyasint,omitempty"`
}

// AuditNode is a node of an AuditMembership.
type AuditNode struct {
	ID      string `cbor:"1,keyasint"`
	Standby bool   `cbor:"2,keyasint,omitempty"`
	Left    bool   `cbor:"3,keyasint,omitempty"` // the node is not part of the next membership
	// Logs are the node's logs as they were when the membership ended.
	Logs []AuditLog `cbor:"4,keyasint,omitempty"`
}

// Threshold returns the number of nodes that had to cosign a checkpoint: a majority of those that were not standbys.
func (m *AuditMembership) Threshold() int {
	voters := 0
	for _, n := range m.Nodes {
		if !n.Standby {
			voters++
		}
	}
	return voters/2 + 1
}
