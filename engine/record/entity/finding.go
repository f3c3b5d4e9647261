package entity

// AcceptedFinding is a finding that an operator has accepted. The acceptance applies only while the finding has the same
// detail, so a condition that changes is reported again.
type AcceptedFinding struct {
	Code   string `cbor:"1,keyasint"`
	Detail string `cbor:"2,keyasint,omitempty"`
}
