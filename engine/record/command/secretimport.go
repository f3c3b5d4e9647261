package command

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// ImportSecret creates a secret that comes from another system, or continues such an import. It raises the secret's
// current version number to Current, and adds Version under its own number. A secret whose current version is missing
// is unreadable, so no step of an import exposes an older value as the current one.
//
// It is a conflict if another secret has or had the path, or if a number was in use before.
type ImportSecret struct {
	Secret entity.SecretRef `cbor:"1,keyasint"`
	// CreatedAt is the secret's creation time in the other system, which identifies it.
	CreatedAt int64 `cbor:"2,keyasint"`
	// Labels, RequireCAS and Retention are ignored if the secret exists, except as described for Origin.
	Labels     map[string]string      `cbor:"3,keyasint,omitempty"`
	RequireCAS bool                   `cbor:"4,keyasint,omitempty"`
	Retention  entity.SecretRetention `cbor:"5,keyasint,omitzero"`
	// Replaces must be the secret's highest version number so far.
	Replaces uint32                `cbor:"6,keyasint,omitempty"`
	Current  uint32                `cbor:"7,keyasint,omitempty"`
	Version  *entity.SecretVersion `cbor:"8,keyasint,omitempty"`
	By       string                `cbor:"9,keyasint"`
	At       int64                 `cbor:"10,keyasint"`
	// Origin, if set, is stored together with Labels, even if the secret exists. Seen must then be the stamp of the
	// secret's latest change, and a current version that was deleted here cannot be superseded.
	Origin *entity.SecretOrigin `cbor:"11,keyasint,omitempty" since:"7"`
	Seen   stamp.Stamp          `cbor:"12,keyasint,omitzero" since:"7"`
}

// Author implements Authored.
func (c ImportSecret) Author() string { return c.By }
