package engine_test

import (
	"crypto/sha256"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// now returns the fixture's current time.
func (w *fixture) now() time.Time {
	if at := w.frozen.Load(); at != 0 {
		return time.Unix(0, at)
	}
	return time.Now().Add(time.Duration(w.clock.Load()))
}

// userNamed creates a user with a session in the fixture's tenant and returns a call by that user.
func (w *fixture) userNamed(name string, roles ...entity.Role) *usecase.Call {
	w.t.Helper()
	user, err := w.engine.CreateUser(w.t.Context(), w.appliance(w.tenant), iam.UserSpec{Name: name, Roles: roles})
	if err != nil {
		w.t.Fatal(err)
	}
	hash := sha256.Sum256([]byte(user.ID))
	session := entity.Session{Hash: hash, User: user.ID, Tenant: w.tenant, CreatedAt: w.now().UnixMilli(), ExpiresAt: 1 << 60}
	if err := w.engine.StartSession(w.t.Context(), w.appliance(w.tenant), session); err != nil {
		w.t.Fatal(err)
	}
	return callOf(&rbac.Subject{Kind: rbac.KindUser, ID: user.ID, Tenant: w.tenant, Session: hash})
}

// beforeNext runs act just before the engine proposes its next command.
func (w *fixture) beforeNext(act func()) {
	w.store.onPropose = func(command.Command) error {
		w.store.onPropose = nil
		act()
		return nil
	}
}

func (w *fixture) rotations(context string) uint32 {
	return w.store.Node.View().Tenant(w.tenant).Context(context).Versions
}

func setRoles(c *usecase.Call, roles ...entity.Role) command.Command {
	return command.SetUserRoles{Tenant: c.Subject.Tenant, User: c.Subject.ID, Roles: roles}
}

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
