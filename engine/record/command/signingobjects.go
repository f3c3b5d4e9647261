package command

import "cryptoserve/engine/record/keys"

// StoreCertificates adds certificates to a context, and sets their tenant, context and creator. It skips one that
// repeats a stored certificate. One that follows a key version replaces the others that follow that version.
type StoreCertificates struct {
	Tenant       string             `cbor:"1,keyasint"`
	Context      string             `cbor:"2,keyasint"`
	By           string             `cbor:"3,keyasint"` // ID of an application or user
	Certificates []keys.Certificate `cbor:"4,keyasint,omitempty"`
	// Certify has the IDs of the key versions whose public keys are in the certificates. Those that are still active
	// become certified.
	Certify []string `cbor:"5,keyasint,omitempty"`
}

// LabelSigningObject changes the label, the ID or both of a signing object. A certificate stops following its version.
type LabelSigningObject struct {
	Tenant   string           `cbor:"1,keyasint"`
	Object   keys.ObjectRef   `cbor:"2,keyasint"`
	To       keys.ObjectLabel `cbor:"3,keyasint"`
	SetLabel bool             `cbor:"4,keyasint,omitempty"`
	SetID    bool             `cbor:"5,keyasint,omitempty"`
}

// DeleteSigningObject deletes a certificate, or hides a public key object. For a private key, see
// ScheduleDestruction.Delete.
type DeleteSigningObject struct {
	Tenant string         `cbor:"1,keyasint"`
	Object keys.ObjectRef `cbor:"2,keyasint"`
}

// WithdrawVersion permanently keeps a key version from protecting data once a rotation has replaced it.
type WithdrawVersion struct {
	Tenant string `cbor:"1,keyasint"`
	Key    string `cbor:"2,keyasint"`
	Reason string `cbor:"3,keyasint,omitempty"`
}
