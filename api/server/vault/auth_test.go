package vault_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
)

const (
	lookUpSelf = "auth/token/lookup-self"
	renewSelf  = "auth/token/renew-self"
	revokeSelf = "auth/token/revoke-self"
)

// issueOpaque issues an opaque token or a secret ID, and returns its text and record.
func (f *fixture) issueOpaque(app *entity.Application, spec authn.OpaqueTokenSpec) (string, *entity.OpaqueToken) {
	f.tb.Helper()
	generate := auth.NewOpaqueToken
	if spec.SecretID {
		generate = auth.NewSecretID
	}
	var text string
	text, spec.Hash = generate()
	record, err := f.Engine.Authn.IssueOpaqueToken(f.tb.Context(), f.Call(), app.ID, spec)
	f.Check(err)
	return text, record
}

func appRoleBody(roleID, secretID string) string {
	return fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, roleID, secretID)
}

func TestNonExpiringToken(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app := f.login("db")
	token, record := f.issueOpaque(app, authn.OpaqueTokenSpec{})
	f.token = token
	f.Clock.Advance(1000 * 24 * time.Hour)
	f.Check(f.Engine.Authn.PurgeOpaqueTokens(t.Context()))
	f.do("GET", lookUpSelf, "").want(200, `"expire_time":null`).is("data.id", token).is("data.accessor", record.ID).
		is("data.ttl", "0").is("data.renewable", "false")
	if r := f.Audit.Last(t); r.Subject != app.ID || r.Credential != record.ID {
		t.Errorf("audit record %+v", r)
	}
	f.do("PUT", renewSelf, "").want(400, "not renewable")

	for status, want := range []int{403, 200} {
		f.Apply(command.SetApplicationStatus{
			Tenant: app.Tenant, Application: app.ID, Status: []entity.Status{entity.Disabled, entity.Enabled}[status],
		})
		f.do("GET", lookUpSelf, "").want(want)
	}
	f.State.SetStale(true)
	f.do("GET", lookUpSelf, "").want(503)
	f.State.SetStale(false)

	f.do("PUT", revokeSelf, "").want(204)
	f.do("GET", lookUpSelf, "").want(403, "invalid token")
	if _, err := f.Engine.Authn.OpaqueSubject(record.Hash); !auth.IsUnknownCredential(err) {
		t.Errorf("a follower would not look the token up again: %v", err)
	}
}

func TestTokenRenewal(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var record *entity.OpaqueToken
	f.token, record = f.issueOpaque(f.login("shop"), authn.OpaqueTokenSpec{TTLSeconds: 100, LifetimeSeconds: 250})
	f.Clock.Advance(90 * time.Second)
	f.do("GET", lookUpSelf, "").want(200).is("data.ttl", "10").is("data.renewable", "true")
	f.do("PUT", renewSelf, `{"increment":"30s"}`).want(200).is("auth.lease_duration", "30")
	f.do("PUT", renewSelf, `{"increment":1}`).want(200).is("auth.lease_duration", "30")
	f.do("PUT", renewSelf, `{"increment":"24h"}`).want(200).is("auth.lease_duration", "100").is("auth.client_token", f.token)
	f.do("PUT", renewSelf, `{"increment":"soon"}`).want(400, "increment")
	f.Clock.Advance(90 * time.Second)
	f.do("PUT", renewSelf, "").want(200).is("auth.lease_duration", "70")
	f.do("GET", lookUpSelf, "").want(200)
	f.Clock.Advance(70 * time.Second)
	f.do("PUT", renewSelf, "").want(403)

	f.Clock.Advance(2 * time.Hour)
	f.Check(f.Engine.Periodic.RunTasks(t.Context()))
	if f.State.View().OpaqueToken(record.Hash) != nil {
		t.Error("the expired token was not purged")
	}
}

func TestAccessTokenRevokesItself(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.login("shop")
	f.do("GET", lookUpSelf, "").want(200).is("data.ttl", "3600").is("data.renewable", "false")
	f.do("PUT", revokeSelf, "").want(204)
	f.do("GET", lookUpSelf, "").want(403)
}

func TestAppRoleLogin(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	other, app := f.login("other"), f.login("shop")
	secretID, record := f.issueOpaque(app, authn.OpaqueTokenSpec{SecretID: true})
	token, _ := f.issueOpaque(app, authn.OpaqueTokenSpec{})
	const path = "auth/approle/login"
	good := appRoleBody(app.ID, secretID)

	// The prefix is not part of the hash, so swapping it must not turn one kind of credential into the other.
	f.token = strings.Replace(secretID, auth.SecretIDPrefix, auth.OpaquePrefix, 1)
	f.do("GET", lookUpSelf, "").want(403)
	f.do("PUT", path, appRoleBody(app.ID, strings.Replace(token, auth.OpaquePrefix, auth.SecretIDPrefix, 1))).want(400)
	f.do("PUT", path, appRoleBody("", secretID)).want(400, "role_id is required")
	f.do("PUT", path, good, withHeader("X-Vault-Namespace", "elsewhere")).want(403, "X-Vault-Namespace")
	f.do("PUT", path, appRoleBody(other.ID, secretID)).want(400, "invalid")
	if r := f.Audit.Last(t); r.Action != "token.login" || r.Cause != "wrong-role" || !strings.HasPrefix(r.Resource, app.ID) {
		t.Errorf("audit record %+v", r)
	}

	// The clock stands still, so the failures exhaust their limit. That does not block a valid login.
	for range 40 {
		f.do("PUT", path, appRoleBody(app.ID, "wrong"))
	}
	f.do("PUT", path, appRoleBody(app.ID, "wrong")).want(429)
	f.token = f.do("PUT", "auth/team/ci/login", good).want(200).is("auth.lease_duration", "3600").
		is("auth.renewable", "true").text("auth.client_token")
	f.do("GET", lookUpSelf, "").want(200).is("data.entity_id", app.ID)
	for _, r := range f.Audit.Records() {
		if text := fmt.Sprintf("%+v", r); strings.Contains(text, secretID) || strings.Contains(text, f.token) {
			t.Errorf("a secret in the audit record %s", text)
		}
	}
	f.Apply(command.RevokeOpaqueToken{Hash: record.Hash})
	f.do("GET", lookUpSelf, "").want(403)
}

func TestCertificateLogin(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: f.Clock.Now().Add(-time.Hour), NotAfter: f.Clock.Now().Add(90 * time.Minute),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	f.Check(err)
	certificate, err := x509.ParseCertificate(der)
	f.Check(err)
	present := func(q *http.Request) {
		q.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{certificate}}
	}
	const path = "auth/cert/login"
	f.do("PUT", path, "").want(400, "client certificate")
	f.do("PUT", path, "", present).want(400, "invalid")

	hash := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
	app, err := f.Engine.Applications.CreateApplication(t.Context(), f.Call(),
		applications.ApplicationSpec{Name: "pos", Key: applications.ApplicationKey{Certificate: hash[:]}})
	f.Check(err)
	f.do("PUT", path, `{"name":"other"}`, present).want(400, "role does not match")
	f.token = f.do("PUT", path, `{"name":"pos"}`, present).want(200).text("auth.client_token")
	child := f.child(f.child(f.token, "").token, "")
	f.Clock.Advance(50 * time.Minute)
	f.do("PUT", renewSelf, "", usingToken(child.token)).want(403, "present the client certificate")
	f.do("PUT", "auth/token/renew-accessor", child.byAccessor()).want(403, "present the client certificate")
	f.do("PUT", renewSelf, "", usingToken(child.token), present).want(200).is("auth.lease_duration", "600")
	f.do("PUT", renewSelf, "").want(403, "present the client certificate")
	f.do("PUT", renewSelf, "", present).want(200).is("auth.lease_duration", "2400") // until the certificate expires

	f.Apply(command.SetApplicationKey{
		Tenant: app.Tenant, Application: app.ID, KeyID: "next", Certificate: make([]byte, sha256.Size),
	})
	f.do("GET", lookUpSelf, "").want(403)
}

func TestWorkloadLogin(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app := f.login("shop")
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	f.Check(err)
	f.Apply(
		command.CreateIssuer{Issuer: entity.WorkloadIssuer{
			ID: "issuer_1", Tenant: enginetest.TenantID, Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
			Keys: []entity.IssuerKey{{PublicKey: public}},
		}},
		command.CreateBinding{Binding: entity.WorkloadBinding{
			ID: "binding_1", Tenant: enginetest.TenantID, Application: app.ID, Issuer: "issuer_1", Subject: "ns:shop",
		}})
	body := func(role, subject string) string {
		signed, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
			"iss": "https://k8s.example.org", "aud": "keys", "sub": subject, "exp": f.Clock.Now().Add(time.Minute).Unix(),
		}).SignedString(key)
		f.Check(err)
		return fmt.Sprintf(`{"role":%q,"jwt":%q}`, role, signed+"\n")
	}
	f.do("POST", "auth/jwt/login", `{"role":"shop"}`).want(400, "jwt is required")
	f.do("POST", "auth/jwt/login", body("shop", "ns:other")).want(400, "cryptoserve app bind")
	f.do("POST", "auth/jwt/login", body("admin", "ns:shop")).want(400, "role does not match")
	for mount, role := range map[string]string{"jwt": "", "kubernetes": "shop", "k8s/eu/prod": app.ID, "ci": "binding_1"} {
		f.token = f.do("POST", "auth/"+mount+"/login", body(role, "ns:shop")).want(200).text("auth.client_token")
	}
	if r := f.Audit.Last(t); r.Subject != app.ID || r.Workload != "ns:shop" || r.Credential != "binding_1" {
		t.Errorf("audit record %+v", r)
	}
	f.Clock.Advance(30 * time.Minute)
	f.do("GET", lookUpSelf, "").want(200).is("data.explicit_max_ttl", "86400")
	f.Apply(command.DeleteBinding{Tenant: app.Tenant, Binding: "binding_1"})
	f.do("GET", lookUpSelf, "").want(403)
}

func TestEvictionIsAudited(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Check(f.Engine.Settings.InitializeSettings(t.Context(), f.Call(), map[string]any{"quotas.login_tokens_per_application": 1}))
	app := f.login("db")
	secretID, _ := f.issueOpaque(app, authn.OpaqueTokenSpec{SecretID: true})
	login := func() string {
		return f.do("PUT", "auth/approle/login", appRoleBody(app.ID, secretID)).want(200).text("auth.accessor")
	}
	evicted := login()
	login()
	if r := f.Audit.Last(t); r.Cause != "token-evicted" || len(r.Changes) != 1 || r.Changes[0].ID != evicted {
		t.Errorf("the eviction of %s has the audit record %+v", evicted, r)
	}
	f.Clock.Advance(2 * time.Hour)
	login()
	if r := f.Audit.Last(t); r.Cause != "" || len(r.Changes) != 0 {
		t.Errorf("an expired token is reported as evicted: %+v", r)
	}
}
