package command

import "cryptoserve/engine/record/entity"

// CreateIssuer adds a trusted issuer of workload tokens.
type CreateIssuer struct {
	Issuer entity.WorkloadIssuer `cbor:"1,keyasint"`
}

// Author implements Authored.
func (c CreateIssuer) Author() string { return c.Issuer.UpdatedBy }

// SetIssuerKeys replaces the static keys of a trusted issuer. An empty list selects discovery.
type SetIssuerKeys struct {
	Tenant string             `cbor:"1,keyasint"`
	Issuer string             `cbor:"2,keyasint"`
	Keys   []entity.IssuerKey `cbor:"3,keyasint,omitempty"`
	By     string             `cbor:"4,keyasint,omitempty"`
	At     int64              `cbor:"5,keyasint"`
}

// Author implements Authored.
func (c SetIssuerKeys) Author() string { return c.By }

// DeleteIssuer deletes a trusted issuer and its bindings.
type DeleteIssuer struct {
	Tenant string `cbor:"1,keyasint"`
	Issuer string `cbor:"2,keyasint"`
}

// CreateBinding binds workloads to an application.
type CreateBinding struct {
	Binding entity.WorkloadBinding `cbor:"1,keyasint"`
}

// Author implements Authored.
func (c CreateBinding) Author() string { return c.Binding.CreatedBy }

// DeleteBinding deletes a workload binding.
type DeleteBinding struct {
	Tenant  string `cbor:"1,keyasint"`
	Binding string `cbor:"2,keyasint"`
}
