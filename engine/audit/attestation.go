package audit

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"cryptoserve/engine/access/rbac"
)

// Attestation states which records the nodes wrote in the interval [From, To), up to the time At. Exported lines cannot
// show that by themselves if a log was idle or the records next to the interval are withheld.
//
// The node that issues an attestation writes an audit record whose resource is the hash of its JSON encoding. An
// inclusion proof of that record therefore authenticates the attestation.
type Attestation struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	At   time.Time `json:"at"`

	Scope Scope         `json:"scope"`
	Logs  []AttestedLog `json:"logs"`
	// FingerprintsSince is when every node began to record fingerprints and to mark relaxed audit. It is the zero time if
	// they always did, and nil if they do not yet.
	FingerprintsSince *time.Time `json:"fingerprints_since,omitempty"`
	// Gaps lists the logs that may have had records in the interval that are no longer available.
	Gaps []AttestedGap `json:"gaps,omitempty"`
}

// Scope identifies the records that the exporting user may read, as in LinesQuery.
type Scope struct {
	Tenant     string `json:"tenant"`
	TenantName string `json:"tenant_name,omitempty"`
	Appliance  bool   `json:"appliance"`
}

// AttestedLog is the part of one node's log that falls within the interval.
type AttestedLog struct {
	Node string `json:"node"`
	Extent
	// Expired reports that retention may have removed records of the interval, which would precede the extent.
	Expired bool   `json:"expired,omitempty"`
	Problem string `json:"problem,omitempty"` // why the extent could not be determined
	Note    string `json:"note,omitempty"`    // a limit of the evidence that does not change the verdict
}

// AttestedGap explains why records of a node are unavailable.
type AttestedGap struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// AttestationResource returns the resource of the record that commits to an encoded attestation.
func AttestationResource(text []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(text)) }

// OpenAttestation checks that a record line commits to an encoded attestation, and returns the attestation with the
// record's receipt. The attestation is authentic only if the caller also verifies an inclusion proof for the receipt.
func OpenAttestation(text, record []byte) (*Attestation, Receipt, error) {
	l, status := parseLine(record)
	if status != lineValid || l.header {
		return nil, Receipt{}, ErrInvalidLine
	}
	// Callers can choose the resource of other records, such as those of searches and of rejected requests.
	if string(l.action) != string(rbac.AttestAudit) || string(l.result) != Success.String() ||
		string(l.resource) != AttestationResource(text) {
		return nil, Receipt{}, errors.New("the attestation does not match its audit record")
	}
	a := new(Attestation)
	if err := json.Unmarshal(text, a); err != nil {
		return nil, Receipt{}, fmt.Errorf("malformed attestation: %w", err)
	}
	return a, Receipt{Node: string(l.node), Sequence: l.seq, Hash: l.hash}, nil
}
