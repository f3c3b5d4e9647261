package command

import "cryptoserve/engine/record/entity"

// SetCustodians replaces the key ceremony record. It either installs a new recovery key for the custodians, or adds
// master keys wrapped under the existing recovery key.
type SetCustodians struct {
	Custodians entity.Custodians `cbor:"1,keyasint"`
	// Replaces is the ID of the current ceremony, or empty if there is none. A mismatch is rejected with fault.Conflict.
	Replaces string `cbor:"2,keyasint,omitempty"`
}
