package command

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// PutPolicy adds a policy if Create is set, and otherwise replaces an existing one. A tenant can have 1,000 policies.
type PutPolicy struct {
	Policy entity.Policy `cbor:"1,keyasint"`
	Create bool          `cbor:"2,keyasint,omitempty"`
	// Replaces, if not 0, must equal the revision of the stored policy.
	Replaces uint32 `cbor:"3,keyasint,omitempty" since:"9"`
}

// DeletePolicy deletes a policy.
type DeletePolicy struct {
	Tenant string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

// ChangeContext replaces a context's configurable fields: description, algorithm, algorithm policy, rotation, data
// classification and self-service. Context.Revision must be one more than the current revision, so a concurrent change
// causes a conflict. A new algorithm or format requires a new key version in Version, which becomes active as in
// RotateContext.
type ChangeContext struct {
	Context entity.Context `cbor:"1,keyasint"`
	Version *keys.Version  `cbor:"2,keyasint,omitempty"`
}

// SetContextStatus enables or disables a context.
type SetContextStatus struct {
	Tenant string        `cbor:"1,keyasint"`
	Name   string        `cbor:"2,keyasint"`
	Status entity.Status `cbor:"3,keyasint"`
}

// DeleteContext deletes a context. All its key versions, including those of its named keys, must be destroyed, and it
// must have no grants or imported keys.
type DeleteContext struct {
	Tenant string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}
