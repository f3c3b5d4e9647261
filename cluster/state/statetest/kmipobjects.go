package statetest

import (
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Shed is the name of the KMIP store of NewKMIPStore.
const Shed = "shed"

// NewKMIPStore returns a tenant's KMIP store Shed.
func NewKMIPStore(tenant, id string) command.CreateSecretStore {
	c := NewSecretStore(tenant, id)
	c.Store.Name, c.Store.KMIP = Shed, true
	return c
}

// NewKMIPObject returns the creation of an active AES key in Shed.
func NewKMIPObject(tenant, id string, names ...string) command.CreateKMIPObjects {
	n := command.NewKMIPObject{Version: NewSecret(tenant, id, 1).Version, Object: entity.KMIPObject{
		ObjectMaterial: entity.ObjectMaterial{
			Type: entity.ObjectSymmetricKey, Algorithm: entity.ObjectAES, Length: 256, Format: 1, Digest: Fill(32, 2),
		},
		State: entity.ObjectActive, ActivationAt: 20, Fresh: true,
	}}
	n.Version.Store = Shed
	for _, name := range names {
		n.Object.Names = append(n.Object.Names, entity.ObjectName{Value: name})
	}
	return command.CreateKMIPObjects{Objects: []command.NewKMIPObject{n}}
}

// Rekey returns the command that replaces a KMIP object with a new one, which takes its names.
func Rekey(old *entity.Secret, id string) command.RekeyKMIPObject {
	n := NewKMIPObject(old.Tenant, id).Objects[0]
	replaced := command.UpdateKMIPObject{Secret: old.SecretRef, Object: *old.KMIP, At: n.Version.CreatedAt}
	n.Version.Store, n.Object.Names, replaced.Object.Names = old.Store, old.KMIP.Names, nil
	return command.RekeyKMIPObject{Replaced: replaced, Replacement: n}
}
