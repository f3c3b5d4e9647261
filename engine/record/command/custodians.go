package command

import "cryptoserve/engine/record/directory"

// SetCustodians replaces the custodians' recovery key, or adds to the keys wrapped for it.
type SetCustodians struct {
	Custodians directory.Custodians `cbor:"1,keyasint"`
	// Replaces is the ID of the current ceremony, or empty if there is none. A mismatch is rejected with fault.Conflict.
	Replaces string `cbor:"2,keyasint,omitempty"`
}
