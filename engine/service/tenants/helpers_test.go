package tenants_test

import (
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

func disableUser(c *usecase.Call) command.Command {
	return command.SetUserStatus{Tenant: c.Subject.Tenant, User: c.Subject.ID, Status: entity.Disabled}
}

func deleteUser(c *usecase.Call) command.Command {
	return command.DeleteUser{Tenant: c.Subject.Tenant, User: c.Subject.ID}
}

func endSession(c *usecase.Call) command.Command { return command.EndSession{Hash: c.Subject.Session} }

func disableTenant(id string) command.Command {
	return command.SetTenantStatus{Tenant: id, Status: entity.Disabled}
}
