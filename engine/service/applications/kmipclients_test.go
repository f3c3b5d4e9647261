package applications_test

import (
	"bytes"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

func TestEnrollKMIPClient(t *testing.T) {
	t.Parallel()
	w := testbed.NewEnrollFixture(t)
	subject := pkix.Name{CommonName: "kmip-user", OrganizationalUnit: []string{"storage"}}
	first := w.Enroll(applications.KMIPEnrollment{Name: "DB 1", KMIPCredential: w.Request(nil, x509.CertificateRequest{
		Subject: subject, DNSNames: []string{"keys.example.org"},
	})})
	c, app := first.Certificate, w.Owner(first.Certificate)
	if app == nil || app.ID != first.Application.ID || len(app.SealedKey)+len(app.PublicKey) > 0 ||
		!slices.Equal(app.SecretGrants, []entity.SecretGrant{{Store: "DB-1", Path: "*", Read: true, Write: true}}) {
		t.Fatalf("got application %+v, want %s with no keys and a read-write grant on DB-1", app, first.Application.ID)
	}
	if store := w.State.View().Tenant(app.Tenant).SecretStore("DB-1"); store == nil || !store.KMIP {
		t.Errorf("store DB-1: got %+v, want a KMIP store", store)
	}
	if c.Subject.String() != subject.String() || len(c.DNSNames) > 0 || c.IsCA ||
		!slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}) ||
		!c.NotAfter.Equal(w.Clock.Now().Add(applications.DefaultClientLifetime)) {
		t.Errorf("certificate: %s, %v, %v, until %v", c.Subject, c.DNSNames, c.ExtKeyUsage, c.NotAfter)
	}

	// An administrator adds a read-only replica, whose certificate cannot outlast the CA.
	in := applications.KMIPEnrollment{Name: "replica", Store: "DB-1", ReadOnly: true, KMIPCredential: w.Fresh()}
	in.Lifetime = 100 * 365 * 24 * time.Hour
	second, err := w.Engine.Applications.EnrollKMIPClient(t.Context(), enginetest.UserCall("admin"), in)
	w.Check(err)
	ca, err := enginetest.SharedCA()
	w.Check(err)
	if c := second.Certificate; c.Subject.CommonName != "replica" || !c.NotAfter.Equal(ca.Certificate.NotAfter) ||
		!slices.Equal(w.Owner(c).SecretGrants, []entity.SecretGrant{{Store: "DB-1", Path: "*", Read: true}}) {
		t.Errorf("replica: %s until %v with %v", c.Subject, c.NotAfter, second.Grants)
	}

	w.CreateApplication(enginetest.TenantID, "other")
	w.Check(w.Engine.Applications.DeleteApplication(t.Context(), enginetest.UserCall("admin"), first.Application.ID))
	list, err := w.Engine.Applications.KMIPClients(t.Context(), enginetest.UserCall("developer"), usecase.Range{})
	w.Check(err)
	var listed []string
	for _, client := range list {
		listed = append(listed, client.Load().Certificate.Subject.CommonName+" "+client.Load().Grants[0].Store)
	}
	if !slices.Equal(listed, []string{"replica DB-1"}) || w.Owner(c) != nil {
		t.Errorf("after the deletion: %v", listed)
	}
	// The store remains, and a new client with the same name does not get it implicitly.
	_, err = w.Engine.Applications.EnrollKMIPClient(t.Context(), enginetest.UserCall("owner"), applications.KMIPEnrollment{Name: "DB 1", KMIPCredential: w.Fresh()})
	w.WantFault(err, fault.Conflict, "--store DB-1")
}

func TestRejectedEnrollmentLeavesNothing(t *testing.T) {
	t.Parallel()
	w := testbed.NewEnrollFixture(t, func(c *engine.Config) { c.FIPS = algs.Enabled })
	taken := w.Fresh()
	w.Enroll(applications.KMIPEnrollment{Name: "first", KMIPCredential: taken})
	w.Check(testbed.ErrorOf(w.Engine.Secrets.CreateSecretStore(t.Context(), w.Call(), "kv")))
	forged := w.Fresh()
	forged.CSR[len(forged.CSR)-1] ^= 1
	rsaKey := func(bits uint, e int) applications.KMIPCredential {
		n := new(big.Int).Lsh(big.NewInt(1), bits-1)
		return applications.KMIPCredential{Own: &x509.Certificate{PublicKey: &rsa.PublicKey{N: n, E: e}}}
	}
	both := w.Fresh()
	both.Own = w.SelfSigned(w.NewKey(elliptic.P256()))
	with := func(k applications.KMIPCredential) applications.KMIPEnrollment {
		return applications.KMIPEnrollment{Name: "new", KMIPCredential: k}
	}
	named := func(name, store string, readOnly bool) applications.KMIPEnrollment {
		return applications.KMIPEnrollment{Name: name, Store: store, ReadOnly: readOnly, KMIPCredential: w.Fresh()}
	}
	for _, c := range []struct {
		user string
		in   applications.KMIPEnrollment
		kind fault.Kind
		says string
	}{
		{"developer", named("new", "first", false), fault.Forbidden, ""},
		{"admin", named("new", "", false), fault.Forbidden, "only an owner"},
		{"owner", named("first", "first", false), fault.Conflict, "kmip renew"},
		{"owner", named("kv", "", false), fault.Conflict, "secret store kv already exists"},
		{"owner", named("new", "kv", false), fault.Malformed, "KV secrets"},
		{"owner", named("new", "typo", false), fault.NotFound, "typo"},
		{"owner", named("sys", "", false), fault.Malformed, "reserved"},
		{"owner", with(taken), fault.Conflict, "registered to another application"},
		{"owner", with(applications.KMIPCredential{}), fault.Malformed, "is required"},
		{"owner", with(both), fault.Malformed, "cannot be combined"},
		{"owner", with(forged), fault.Malformed, "does not match"},
		{"owner", with(applications.KMIPCredential{CSR: []byte("text")}), fault.Malformed, "no certificate signing request"},
		{"owner", with(w.Request(w.NewKey(elliptic.P224()), x509.CertificateRequest{})), fault.Malformed, "P-224"},
		{"owner", with(w.Request(nil, x509.CertificateRequest{SignatureAlgorithm: x509.ECDSAWithSHA1})), fault.Malformed, "SHA-1"},
		{"owner", with(w.Request(nil, x509.CertificateRequest{Subject: pkix.Name{CommonName: "CA of cluster_1"}})), fault.Malformed, "of the CA"},
		{"owner", with(rsaKey(1024, 65537)), fault.Malformed, "shorter than 2048"},
		{"owner", with(rsaKey(16384, 65537)), fault.Malformed, "longer than 8192"},
		{"owner", with(rsaKey(2048, 3)), fault.Malformed, "exponent"},
	} {
		w.WantFault(testbed.ErrorOf(w.Engine.Applications.EnrollKMIPClient(t.Context(), enginetest.UserCall(c.user), c.in)), c.kind, c.says)
	}
	_, err := w.Engine.Applications.EnrollKMIPClient(t.Context(), enginetest.UserCall("owner"), named("new", "", true))
	testbed.WantBadField(t, err, "read_only")
	tenant := w.State.View().Tenant(enginetest.TenantID)
	if stores := slices.Collect(tenant.SecretStoresIn(entity.Span{})); len(stores) != 2 || len(tenant.Applications()) != 1 {
		t.Errorf("%d stores and %d applications", len(stores), len(tenant.Applications()))
	}
}

func TestRenewKMIPClient(t *testing.T) {
	t.Parallel()
	w, ctx := testbed.NewEnrollFixture(t), t.Context()
	in := w.Request(nil, x509.CertificateRequest{Subject: pkix.Name{CommonName: "kmip-user"}})
	in.Lifetime = 30*24*time.Hour + time.Minute
	first := w.Enroll(applications.KMIPEnrollment{Name: "db", KMIPCredential: in})
	id := first.Application.ID
	wantNotice := func(want bool) {
		t.Helper()
		w.Clock.Advance(2 * time.Second) // the notices are cached for a second
		notices := w.Engine.Membership.Notices()
		i := slices.IndexFunc(notices, func(n nodes.Notice) bool { return n.Code == "kmip-certificate-expiring" })
		if i >= 0 != want || want && strings.Contains(fmt.Sprint(notices[i]), "db") {
			t.Errorf("got notices %v, want kmip-certificate-expiring = %t, and no client name in it", notices, want)
		}
	}
	wantNotice(false)
	w.Clock.Advance(time.Minute)
	wantNotice(true)
	w.Check(testbed.ErrorOf(w.Engine.Applications.SetApplicationStatus(ctx, enginetest.UserCall("admin"), id, entity.Disabled)))
	wantNotice(false)
	w.Check(testbed.ErrorOf(w.Engine.Applications.SetApplicationStatus(ctx, enginetest.UserCall("admin"), id, entity.Enabled)))

	plan, err := w.Engine.Incidents.ContainApplication(ctx, enginetest.UserCall("admin"), id, incidents.ApplicationIncident{KeepKeys: true}, "")
	w.Check(err)
	if !strings.Contains(fmt.Sprint(plan.FollowUps), "kmip renew "+id+" --new-key") {
		t.Errorf("incident plan: %v", plan.FollowUps)
	}

	// Connections are bound to the key ID, so it must not change.
	same := w.Renew(id, applications.KMIPCredential{}).Certificate
	if app := w.Owner(first.Certificate); app == nil || app.KeyID != first.Application.KeyID ||
		!bytes.Equal(app.KMIPCertificate.DER, same.Raw) || !same.NotAfter.After(first.Certificate.NotAfter) {
		t.Errorf("after renewal for the same key: %+v", app)
	}
	wantNotice(false)

	next := w.Renew(id, w.Fresh()).Certificate
	if w.Owner(same) != nil || w.Owner(next).KeyID == first.Application.KeyID || next.Subject.CommonName != "kmip-user" {
		t.Errorf("after renewal with a new key: %s, %+v", next.Subject, w.Owner(next))
	}
	w.Check(testbed.ErrorOf(w.Engine.Applications.ChangeApplication(ctx, enginetest.UserCall("admin"), id, applications.ApplicationChange{Team: "dba"})))
	if !bytes.Equal(w.Owner(next).KMIPCertificate.DER, next.Raw) {
		t.Error("an unrelated change lost the certificate")
	}

	// The stored certificate follows a key rotation.
	own := w.SelfSigned(w.NewKey(elliptic.P256()))
	hash := sha256.Sum256(own.RawSubjectPublicKeyInfo)
	rotate := func(key applications.ApplicationKey) {
		w.Check(testbed.ErrorOf(w.Engine.Authn.RotateTokens(ctx, enginetest.UserCall("admin"), id, authn.Rotation{Key: key})))
	}
	rotate(applications.ApplicationKey{Certificate: hash[:], Leaf: own})
	if c := w.Renew(id, applications.KMIPCredential{}).Certificate; !bytes.Equal(c.RawSubjectPublicKeyInfo, own.RawSubjectPublicKeyInfo) {
		t.Error("the certificate was renewed for a revoked key")
	}
	rotate(applications.ApplicationKey{PublicKey: make([]byte, 32)})
	w.WantFault(testbed.ErrorOf(w.Engine.Applications.RenewKMIPClient(ctx, w.Call(), id, applications.KMIPCredential{})), fault.Conflict, "no stored certificate")
	other := w.CreateApplication(enginetest.TenantID, "other")
	w.WantFault(testbed.ErrorOf(w.Engine.Applications.RenewKMIPClient(ctx, w.Call(), other.ID, w.Fresh())), fault.Conflict, "not a KMIP client")
}

// TestEnrollmentWithSeveralTenants checks that a copied certificate or signing request cannot take another tenant's key.
func TestEnrollmentWithSeveralTenants(t *testing.T) {
	t.Parallel()
	w := testbed.NewEnrollFixture(t)
	early, late := w.NewKey(elliptic.P256()), w.NewKey(elliptic.P256())
	victim := w.Enroll(applications.KMIPEnrollment{Name: "early", KMIPCredential: applications.KMIPCredential{Own: w.SelfSigned(early)}})
	w.Apply(
		command.CreateTenant{Tenant: entity.Tenant{ID: "tenant_2", Name: "second", Status: entity.Enabled}},
		command.CreateUser{User: entity.User{
			ID: "rival", Tenant: "tenant_2", Name: "rival", Status: entity.Enabled, Roles: []entity.Role{entity.Owner},
		}},
		command.CreateSession{Session: entity.Session{
			Hash: enginetest.SessionHash("rival"), User: "rival", Tenant: "tenant_2", Provider: "password",
			CreatedAt: enginetest.Start, ExpiresAt: enginetest.Start + usecase.SessionLifetime.Milliseconds(),
		}},
	)
	rival := func(k applications.KMIPCredential) (*applications.KMIPClient, error) {
		call := enginetest.UserCall("rival")
		call.Subject.Tenant = "tenant_2"
		return w.Engine.Applications.EnrollKMIPClient(t.Context(), call, applications.KMIPEnrollment{Name: "copy", KMIPCredential: k})
	}
	w.WantFault(testbed.ErrorOf(rival(applications.KMIPCredential{Own: victim.Certificate})), fault.Malformed, "proof of possession is required")
	w.WantFault(testbed.ErrorOf(rival(w.Request(early, x509.CertificateRequest{}))), fault.Conflict, "registered to another application")

	// The real owner takes a key back with a request that names its tenant and application.
	copied, err := rival(w.Request(late, x509.CertificateRequest{}))
	w.Check(err)
	genuine := w.Enroll(applications.KMIPEnrollment{Name: "late", KMIPCredential: w.Request(late, x509.CertificateRequest{
		Subject: pkix.Name{Organization: []string{users.DefaultTenant}, CommonName: "late"},
	})})
	if loser := w.Engine.Authn.Application(copied.Application.ID); w.Owner(genuine.Certificate).ID != genuine.Application.ID || loser.KMIPCertificate != nil {
		t.Errorf("the copy remains: %+v", loser)
	}
}
