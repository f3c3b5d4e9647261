package command

import "cryptoserve/engine/record/entity"

// SetAcceptedFinding replaces the acceptance of a finding's code. An empty Detail removes the acceptance.
type SetAcceptedFinding struct {
	Finding entity.AcceptedFinding `cbor:"1,keyasint"`
}
