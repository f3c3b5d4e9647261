package vault_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/usecase"
)

// cluster signs workload tokens. All clusters have the same issuer, audience and key ID.
type cluster struct {
	*fixture
	name string
	key  ed25519.PrivateKey
}

// adminCall returns an engine call by an administrator.
func (f *fixture) adminCall() *usecase.Call {
	const id = "user_bindings"
	hash, now := enginetest.SessionHash(id), f.Clock.Now()
	if f.State.View().User(id) == nil {
		f.Apply(command.CreateUser{User: entity.User{
			ID: id, Tenant: enginetest.TenantID, Name: id, Status: entity.Enabled, Roles: []entity.Role{entity.Admin},
		}}, command.CreateSession{Session: entity.Session{
			Hash: hash, User: id, Tenant: enginetest.TenantID, CreatedAt: now.UnixMilli(),
			ExpiresAt: now.Add(time.Hour).UnixMilli(),
		}})
	}
	return &usecase.Call{Subject: f.Engine.Authn.SessionSubject(hash)}
}

func (f *fixture) cluster(name string) cluster {
	return cluster{f, name, ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name))}
}

func (c cluster) trust() cluster {
	c.tb.Helper()
	public, err := x509.MarshalPKIXPublicKey(c.key.Public())
	c.Check(err)
	_, err = c.Engine.Applications.CreateIssuer(c.tb.Context(), c.adminCall(), applications.IssuerSpec{
		Name: c.name, Issuer: "https://k8s.example.org", Audience: "keys",
		Keys: applications.KeySource{Static: []entity.IssuerKey{{PublicKey: public}}},
	})
	c.Check(err)
	return c
}

func (c cluster) bind(app *entity.Application, spec entity.BindingSpec) *entity.WorkloadBinding {
	c.tb.Helper()
	c.Clock.Advance(time.Second)
	spec.Issuer = c.name
	b, err := c.Engine.Applications.CreateBinding(c.tb.Context(), c.adminCall(), app.ID, spec)
	c.Check(err)
	return b.Record
}

func (c cluster) sign(subject string) string {
	c.tb.Helper()
	signed, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
		"iss": "https://k8s.example.org", "aud": "keys", "sub": subject, "exp": c.Clock.Now().Add(time.Minute).Unix(),
	}).SignedString(c.key)
	c.Check(err)
	return signed
}

func (c cluster) logIn(role, subject string) response {
	c.tb.Helper()
	return c.do("POST", "auth/kubernetes/login", fmt.Sprintf(`{"role":%q,"jwt":%q}`, role, c.sign(subject)))
}

func (c cluster) asBearer(subject string) response {
	c.tb.Helper()
	return c.do("GET", lookUpSelf, "", usingToken(c.sign(subject)))
}

func TestKeySelectsIssuer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	live, test := f.login("live"), f.login("test")
	production, staging := f.cluster("production").trust(), f.cluster("staging")
	production.bind(live, entity.BindingSpec{Subject: "ns:shop"})
	staging.logIn("live", "ns:shop").want(400, "under its own name")
	staging.trust().logIn("live", "ns:shop").want(400, "not bound")
	staging.bind(test, entity.BindingSpec{Subject: "ns:shop"})

	production.asBearer("ns:shop").want(200).is("data.entity_id", live.ID)
	staging.asBearer("ns:shop").want(200).is("data.entity_id", test.ID)
	staging.logIn("live", "ns:shop").want(400, "role does not match")
	production.logIn(test.ID, "ns:shop").want(400, "role does not match")
}

func TestRoleSelectsBinding(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	read, deploy := f.login("read"), f.login("deploy")
	namesake, err := f.Engine.Applications.CreateApplication(t.Context(), f.adminCall(),
		applications.ApplicationSpec{Name: "read", Environment: "other", Keyless: true})
	f.Check(err)
	ci := f.cluster("ci").trust()
	first := ci.bind(read, entity.BindingSpec{Subject: "ref:*"})
	second := ci.bind(deploy, entity.BindingSpec{Subject: "ref:main"})
	ci.bind(namesake, entity.BindingSpec{Subject: "ref:*"})
	for role, app := range map[string]*entity.Application{
		"": read, "read": read, "deploy": deploy, deploy.ID: deploy, second.ID: deploy, namesake.ID: namesake,
	} {
		ci.logIn(role, "ref:main").want(200).is("auth.entity_id", app.ID)
	}
	ci.asBearer("ref:main").want(200).is("data.entity_id", read.ID)
	ci.logIn("deploy", "ref:feature").want(400, "role does not match")

	// The first binding's clients do not fall through to the others.
	f.Check(f.Engine.Applications.DeleteBinding(t.Context(), f.adminCall(), first.ID))
	ci.asBearer("ref:main").want(403, "name their role")
	for _, role := range []string{"", "read", "unknown"} {
		ci.logIn(role, "ref:main").want(400, "name their role")
	}
	ci.logIn("deploy", "ref:main").want(200)

	ci.bind(read, entity.BindingSpec{Subject: "ref:*", RoleRequired: new(false)})
	ci.asBearer("ref:main").want(200).is("data.entity_id", read.ID)
	if _, err := f.Engine.Applications.CreateBinding(t.Context(), f.adminCall(), deploy.ID,
		entity.BindingSpec{Issuer: "ci", Subject: "ref:other", RoleRequired: new(false)}); err == nil {
		t.Error("two overlapping bindings apply without a role")
	}
}

func TestBindingSetsTokenLifetime(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ci := f.login("shop"), f.cluster("ci").trust()
	ci.bind(app, entity.BindingSpec{Subject: "job:short", Lifetime: entity.LoginLifetime{TTLSeconds: 60, MaxTTLSeconds: 90}})
	wide := ci.bind(app, entity.BindingSpec{Subject: "job:*", Lifetime: entity.LoginLifetime{TTLSeconds: 72000, Periodic: true}})

	f.token = ci.logIn("shop", "job:short").want(200).is("auth.lease_duration", "60").text("auth.client_token")
	f.Clock.Advance(50 * time.Second)
	f.do("PUT", renewSelf, "").want(200).is("auth.lease_duration", "40")

	f.token = ci.logIn("", "job:long").want(200).text("auth.client_token")
	for range 3 {
		f.Clock.Advance(19 * time.Hour)
		f.do("PUT", renewSelf, "").want(200).is("auth.lease_duration", "72000")
	}
	f.Apply(command.DeleteBinding{Tenant: app.Tenant, Binding: wide.ID})
	f.do("PUT", renewSelf, "").want(403)
}
