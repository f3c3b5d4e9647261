package engine_test

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/fips140"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// enrollFixture has the users "owner", "admin" and "developer".
type enrollFixture struct {
	*enginetest.Node
	t *testing.T
}

func newEnrollFixture(t *testing.T, options ...func(*engine.Config)) *enrollFixture {
	w := &enrollFixture{enginetest.New(t, options...), t}
	for name, role := range map[string]entity.Role{
		"owner": entity.Owner, "admin": entity.Admin, "developer": entity.Developer,
	} {
		w.AddUser(entity.User{ID: name, Name: name, Roles: []entity.Role{role}})
	}
	return w
}

func (w *enrollFixture) newKey(curve elliptic.Curve) crypto.Signer {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	w.Check(err)
	return key
}

// request returns a signing request for a key, or for a new key if it is nil.
func (w *enrollFixture) request(key crypto.Signer, template x509.CertificateRequest) iam.KMIPCredential {
	if key == nil {
		key = w.newKey(elliptic.P256())
	}
	var der []byte
	var err error
	fips140.WithoutEnforcement(func() { der, err = x509.CreateCertificateRequest(rand.Reader, &template, key) })
	w.Check(err)
	return iam.KMIPCredential{CSR: der}
}

func (w *enrollFixture) fresh() iam.KMIPCredential { return w.request(nil, x509.CertificateRequest{}) }

func (w *enrollFixture) selfSigned(key crypto.Signer) *x509.Certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "array"}, NotAfter: w.Clock.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	w.Check(err)
	certificate, err := x509.ParseCertificate(der)
	w.Check(err)
	return certificate
}

func (w *enrollFixture) enroll(in iam.KMIPEnrollment) *iam.KMIPClient {
	w.t.Helper()
	client, err := w.Engine.EnrollKMIPClient(w.t.Context(), enginetest.UserCall("owner"), in)
	w.Check(err)
	return client
}

func (w *enrollFixture) renew(id string, in iam.KMIPCredential) *iam.KMIPClient {
	w.t.Helper()
	client, err := w.Engine.RenewKMIPClient(w.t.Context(), enginetest.UserCall("admin"), id, in)
	w.Check(err)
	return client
}

// owner returns the application that a certificate authenticates.
func (w *enrollFixture) owner(c *x509.Certificate) *entity.Application {
	return w.Engine.ApplicationByCertificate(sha256.Sum256(c.RawSubjectPublicKeyInfo))
}

func (w *enrollFixture) wantFault(err error, kind fault.Kind, text string) {
	w.t.Helper()
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || e.Kind != kind || !strings.Contains(fmt.Sprint(e.Detail, e.Fields), text) {
		w.t.Errorf("got %+v (%#v), want %v with %q", err, e, kind, text)
	}
}

func TestEnrollKMIPClient(t *testing.T) {
	t.Parallel()
	w := newEnrollFixture(t)
	subject := pkix.Name{CommonName: "kmip-user", OrganizationalUnit: []string{"storage"}}
	first := w.enroll(iam.KMIPEnrollment{Name: "DB 1", KMIPCredential: w.request(nil, x509.CertificateRequest{
		Subject: subject, DNSNames: []string{"keys.example.org"},
	})})
	c, app := first.Certificate, w.owner(first.Certificate)
	if app == nil || app.ID != first.Application.ID || len(app.SealedKey)+len(app.PublicKey) > 0 ||
		!slices.Equal(app.SecretGrants, []entity.SecretGrant{{Store: "DB-1", Path: "*", Read: true, Write: true}}) {
		t.Fatalf("application: %+v", app)
	}
	if store := w.State.View().Tenant(app.Tenant).SecretStore("DB-1"); store == nil || !store.KMIP {
		t.Errorf("store: %+v", store)
	}
	if c.Subject.String() != subject.String() || len(c.DNSNames) > 0 || c.IsCA ||
		!slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}) ||
		!c.NotAfter.Equal(w.Clock.Now().Add(iam.DefaultClientLifetime)) {
		t.Errorf("certificate: %s, %v, %v, until %v", c.Subject, c.DNSNames, c.ExtKeyUsage, c.NotAfter)
	}

	// An administrator adds a read-only replica, whose certificate cannot outlast the CA.
	in := iam.KMIPEnrollment{Name: "replica", Store: "DB-1", ReadOnly: true, KMIPCredential: w.fresh()}
	in.Lifetime = 100 * 365 * 24 * time.Hour
	second, err := w.Engine.EnrollKMIPClient(t.Context(), enginetest.UserCall("admin"), in)
	w.Check(err)
	ca, err := enginetest.SharedCA()
	w.Check(err)
	if c := second.Certificate; c.Subject.CommonName != "replica" || !c.NotAfter.Equal(ca.Certificate.NotAfter) ||
		!slices.Equal(w.owner(c).SecretGrants, []entity.SecretGrant{{Store: "DB-1", Path: "*", Read: true}}) {
		t.Errorf("replica: %s until %v with %v", c.Subject, c.NotAfter, second.Grants)
	}

	w.CreateApplication(enginetest.TenantID, "other")
	w.Check(w.Engine.DeleteApplication(t.Context(), enginetest.UserCall("admin"), first.Application.ID))
	list, err := w.Engine.KMIPClients(t.Context(), enginetest.UserCall("developer"), usecase.Range{})
	w.Check(err)
	var listed []string
	for _, client := range list {
		listed = append(listed, client.Load().Certificate.Subject.CommonName+" "+client.Load().Grants[0].Store)
	}
	if !slices.Equal(listed, []string{"replica DB-1"}) || w.owner(c) != nil {
		t.Errorf("after the deletion: %v", listed)
	}
	// The store remains, and a new client with the same name does not get it implicitly.
	_, err = w.Engine.EnrollKMIPClient(t.Context(), enginetest.UserCall("owner"), iam.KMIPEnrollment{Name: "DB 1", KMIPCredential: w.fresh()})
	w.wantFault(err, fault.Conflict, "--store DB-1")
}

func TestRejectedEnrollmentLeavesNothing(t *testing.T) {
	t.Parallel()
	w := newEnrollFixture(t, func(c *engine.Config) { c.FIPS = algs.Enabled })
	taken := w.fresh()
	w.enroll(iam.KMIPEnrollment{Name: "first", KMIPCredential: taken})
	w.Check(errorOf(w.Engine.CreateSecretStore(t.Context(), w.Call(), "kv")))
	forged := w.fresh()
	forged.CSR[len(forged.CSR)-1] ^= 1
	rsaKey := func(bits uint, e int) iam.KMIPCredential {
		n := new(big.Int).Lsh(big.NewInt(1), bits-1)
		return iam.KMIPCredential{Own: &x509.Certificate{PublicKey: &rsa.PublicKey{N: n, E: e}}}
	}
	both := w.fresh()
	both.Own = w.selfSigned(w.newKey(elliptic.P256()))
	with := func(k iam.KMIPCredential) iam.KMIPEnrollment {
		return iam.KMIPEnrollment{Name: "new", KMIPCredential: k}
	}
	named := func(name, store string, readOnly bool) iam.KMIPEnrollment {
		return iam.KMIPEnrollment{Name: name, Store: store, ReadOnly: readOnly, KMIPCredential: w.fresh()}
	}
	for _, c := range []struct {
		user string
		in   iam.KMIPEnrollment
		kind fault.Kind
		says string
	}{
		{"developer", named("new", "first", false), fault.Forbidden, ""},
		{"admin", named("new", "", false), fault.Forbidden, "only an owner"},
		{"owner", named("first", "first", false), fault.Conflict, "kmip renew"},
		{"owner", named("kv", "", false), fault.Conflict, "secret store kv already exists"},
		{"owner", named("new", "kv", false), fault.Malformed, "KV secrets"},
		{"owner", named("new", "typo", false), fault.NotFound, "typo"},
		{"owner", named("new", "", true), fault.Malformed, "requires an existing store"},
		{"owner", named("sys", "", false), fault.Malformed, "reserved"},
		{"owner", with(taken), fault.Conflict, "registered to another application"},
		{"owner", with(iam.KMIPCredential{}), fault.Malformed, "is required"},
		{"owner", with(both), fault.Malformed, "cannot be combined"},
		{"owner", with(forged), fault.Malformed, "does not match"},
		{"owner", with(iam.KMIPCredential{CSR: []byte("text")}), fault.Malformed, "no certificate signing request"},
		{"owner", with(w.request(w.newKey(elliptic.P224()), x509.CertificateRequest{})), fault.Malformed, "P-224"},
		{"owner", with(w.request(nil, x509.CertificateRequest{SignatureAlgorithm: x509.ECDSAWithSHA1})), fault.Malformed, "SHA-1"},
		{"owner", with(w.request(nil, x509.CertificateRequest{Subject: pkix.Name{CommonName: "CA of cluster_1"}})), fault.Malformed, "of the CA"},
		{"owner", with(rsaKey(1024, 65537)), fault.Malformed, "shorter than 2048"},
		{"owner", with(rsaKey(16384, 65537)), fault.Malformed, "longer than 8192"},
		{"owner", with(rsaKey(2048, 3)), fault.Malformed, "exponent"},
	} {
		w.wantFault(errorOf(w.Engine.EnrollKMIPClient(t.Context(), enginetest.UserCall(c.user), c.in)), c.kind, c.says)
	}
	tenant := w.State.View().Tenant(enginetest.TenantID)
	if stores := slices.Collect(tenant.SecretStoresIn(entity.Span{})); len(stores) != 2 || len(tenant.Applications()) != 1 {
		t.Errorf("%d stores and %d applications", len(stores), len(tenant.Applications()))
	}
}

func TestRenewKMIPClient(t *testing.T) {
	t.Parallel()
	w, ctx := newEnrollFixture(t), t.Context()
	in := w.request(nil, x509.CertificateRequest{Subject: pkix.Name{CommonName: "kmip-user"}})
	in.Lifetime = 30*24*time.Hour + time.Minute
	first := w.enroll(iam.KMIPEnrollment{Name: "db", KMIPCredential: in})
	id := first.Application.ID
	wantNotice := func(want bool) {
		t.Helper()
		w.Clock.Advance(2 * time.Second) // the notices are cached for a second
		notices := w.Engine.Notices()
		i := slices.IndexFunc(notices, func(n fleet.Notice) bool { return n.Code == "kmip-certificate-expiring" })
		if i >= 0 != want || want && strings.Contains(fmt.Sprint(notices[i]), "db") {
			t.Errorf("notices: %v", notices)
		}
	}
	wantNotice(false)
	w.Clock.Advance(time.Minute)
	wantNotice(true)
	w.Check(errorOf(w.Engine.SetApplicationStatus(ctx, enginetest.UserCall("admin"), id, entity.Disabled)))
	wantNotice(false)
	w.Check(errorOf(w.Engine.SetApplicationStatus(ctx, enginetest.UserCall("admin"), id, entity.Enabled)))

	plan, err := w.Engine.ContainApplication(ctx, enginetest.UserCall("admin"), id, false, "")
	w.Check(err)
	if !strings.Contains(fmt.Sprint(plan.FollowUps), "kmip renew "+id+" --new-key") {
		t.Errorf("incident plan: %v", plan.FollowUps)
	}

	// Connections are bound to the key ID, so it must not change.
	same := w.renew(id, iam.KMIPCredential{}).Certificate
	if app := w.owner(first.Certificate); app == nil || app.KeyID != first.Application.KeyID ||
		!bytes.Equal(app.KMIPCertificate.DER, same.Raw) || !same.NotAfter.After(first.Certificate.NotAfter) {
		t.Errorf("after renewal for the same key: %+v", app)
	}
	wantNotice(false)

	next := w.renew(id, w.fresh()).Certificate
	if w.owner(same) != nil || w.owner(next).KeyID == first.Application.KeyID || next.Subject.CommonName != "kmip-user" {
		t.Errorf("after renewal with a new key: %s, %+v", next.Subject, w.owner(next))
	}
	w.Check(errorOf(w.Engine.ChangeApplication(ctx, enginetest.UserCall("admin"), id, iam.ApplicationChange{Team: "dba"})))
	if !bytes.Equal(w.owner(next).KMIPCertificate.DER, next.Raw) {
		t.Error("an unrelated change lost the certificate")
	}

	// The stored certificate follows a key rotation.
	own := w.selfSigned(w.newKey(elliptic.P256()))
	hash := sha256.Sum256(own.RawSubjectPublicKeyInfo)
	rotate := func(key iam.ApplicationKey) {
		w.Check(errorOf(w.Engine.RotateTokens(ctx, enginetest.UserCall("admin"), id, iam.Rotation{Key: key})))
	}
	rotate(iam.ApplicationKey{Certificate: hash[:], Leaf: own})
	if c := w.renew(id, iam.KMIPCredential{}).Certificate; !bytes.Equal(c.RawSubjectPublicKeyInfo, own.RawSubjectPublicKeyInfo) {
		t.Error("the certificate was renewed for a revoked key")
	}
	rotate(iam.ApplicationKey{PublicKey: make([]byte, 32)})
	w.wantFault(errorOf(w.Engine.RenewKMIPClient(ctx, w.Call(), id, iam.KMIPCredential{})), fault.Conflict, "no stored certificate")
	other := w.CreateApplication(enginetest.TenantID, "other")
	w.wantFault(errorOf(w.Engine.RenewKMIPClient(ctx, w.Call(), other.ID, w.fresh())), fault.Conflict, "not a KMIP client")
}

// TestEnrollmentWithSeveralTenants checks that a copied certificate or signing request cannot take another tenant's key.
func TestEnrollmentWithSeveralTenants(t *testing.T) {
	t.Parallel()
	w := newEnrollFixture(t)
	early, late := w.newKey(elliptic.P256()), w.newKey(elliptic.P256())
	victim := w.enroll(iam.KMIPEnrollment{Name: "early", KMIPCredential: iam.KMIPCredential{Own: w.selfSigned(early)}})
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
	rival := func(k iam.KMIPCredential) (*iam.KMIPClient, error) {
		call := enginetest.UserCall("rival")
		call.Subject.Tenant = "tenant_2"
		return w.Engine.EnrollKMIPClient(t.Context(), call, iam.KMIPEnrollment{Name: "copy", KMIPCredential: k})
	}
	w.wantFault(errorOf(rival(iam.KMIPCredential{Own: victim.Certificate})), fault.Malformed, "proof of possession is required")
	w.wantFault(errorOf(rival(w.request(early, x509.CertificateRequest{}))), fault.Conflict, "registered to another application")

	// The real owner takes a key back with a request that names its tenant and application.
	copied, err := rival(w.request(late, x509.CertificateRequest{}))
	w.Check(err)
	genuine := w.enroll(iam.KMIPEnrollment{Name: "late", KMIPCredential: w.request(late, x509.CertificateRequest{
		Subject: pkix.Name{Organization: []string{iam.DefaultTenant}, CommonName: "late"},
	})})
	if loser := w.Engine.Application(copied.Application.ID); w.owner(genuine.Certificate).ID != genuine.Application.ID || loser.KMIPCertificate != nil {
		t.Errorf("the copy remains: %+v", loser)
	}
}
