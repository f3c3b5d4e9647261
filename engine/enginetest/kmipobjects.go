package enginetest

import (
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// AddKMIPObject stores an object with a fixed ID, and creates its store if necessary. Its material cannot be decrypted.
func (n *Node) AddKMIPObject(store, id string, o entity.KMIPObject) {
	now := n.Clock.Now().UnixMilli()
	if n.State.View().Tenant(TenantID).SecretStore(store) == nil {
		n.Apply(command.CreateSecretStore{Store: entity.SecretStore{
			Tenant: TenantID, Name: store, ID: "store_" + store, CreatedAt: now, CreatedBy: "setup", KMIP: true,
		}})
	}
	n.Apply(command.CreateKMIPObjects{Objects: []command.NewKMIPObject{{Object: o, Version: entity.SecretVersion{
		SecretRef: entity.SecretRef{Tenant: TenantID, Store: store, Path: id}, Number: 1, Sealed: make([]byte, 64), Size: 32,
		CreatedAt: now, CreatedBy: "app_client",
	}}}})
}

// KMIPKey returns the metadata of an active AES-256 key with the given names.
func KMIPKey(names ...string) entity.KMIPObject {
	o := entity.KMIPObject{State: entity.ObjectActive, UsageMask: 0b1100, ObjectMaterial: entity.ObjectMaterial{
		Type: entity.ObjectSymmetricKey, Algorithm: entity.ObjectAES, Length: 256, Generated: true, Digest: []byte("digest"),
	}}
	for _, name := range names {
		o.Names = append(o.Names, entity.ObjectName{Value: name})
	}
	return o
}
