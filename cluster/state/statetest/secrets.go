package statetest

import (
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Cellar is the name of the secret store of FullTenant.
const Cellar = "cellar"

// NewSecretStore returns a tenant's secret store Cellar.
func NewSecretStore(tenant, id string) command.CreateSecretStore {
	return command.CreateSecretStore{Store: entity.SecretStore{
		Tenant: tenant, Name: Cellar, ID: id, CreatedAt: 20, CreatedBy: UserID(tenant, 1),
	}}
}

// NewSecret returns a write to a secret in Cellar that replaces the previous version.
func NewSecret(tenant, path string, number uint32) command.PutSecret {
	return command.PutSecret{Replaces: number - 1, Version: entity.SecretVersion{
		SecretRef: entity.SecretRef{Tenant: tenant, Store: Cellar, Path: path}, Number: number,
		Sealed: Fill(70, 1), Size: 9, CreatedAt: 20, CreatedBy: AppID(tenant),
	}}
}

// SecretDestruction schedules the destruction of versions of a secret in Cellar for ExpiryTime.
func SecretDestruction(tenant, path string, versions ...uint32) command.ScheduleSecretDestruction {
	return command.ScheduleSecretDestruction{
		Secret: entity.SecretRef{Tenant: tenant, Store: Cellar, Path: path}, Versions: versions, At: 30, Wait: ExpiryTime - 30,
	}
}
