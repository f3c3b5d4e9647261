package testbed

import (
	"crypto/rand"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
)

// User creates a user in the fixture's tenant and returns the subject of a new session for that user.
func (w *Fixture) User(role entity.Role) *rbac.Subject {
	w.T.Helper()
	u, err := w.Engine.Users.CreateUser(w.T.Context(), w.Appliance(w.Tenant), users.UserSpec{Name: string(role), Roles: []entity.Role{role}})
	if err != nil {
		w.T.Fatal(err)
	}
	session := entity.Session{
		User: u.ID, Tenant: w.Tenant, CreatedAt: time.Now().UnixMilli(), ExpiresAt: time.Now().Add(time.Hour).UnixMilli(),
	}
	rand.Read(session.Hash[:])
	if err := w.Engine.Users.StartSession(w.T.Context(), w.Appliance(w.Tenant), session); err != nil {
		w.T.Fatal(err)
	}
	s := w.Engine.Authn.SessionSubject(session.Hash)
	if s == nil {
		w.T.Fatal("the session has no subject")
	}
	return s
}

// Family returns a refresh token family for app whose first token has the given hash.
func (w *Fixture) Family(app *entity.Application, id string, hash [32]byte) entity.RefreshFamily {
	return entity.RefreshFamily{
		ID: id, Tenant: app.Tenant, Application: app.ID, Hash: hash,
		CreatedAt: time.Now().UnixMilli(), ExpiresAt: time.Now().Add(time.Hour).UnixMilli(),
	}
}
