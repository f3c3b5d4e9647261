package testbed

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/fips140"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/service/users"
)

// enrollFixture has the users "owner", "admin" and "developer".
type enrollFixture struct {
	*enginetest.Node
	t *testing.T
}

func NewEnrollFixture(t *testing.T, options ...func(*engine.Config)) *enrollFixture {
	w := &enrollFixture{enginetest.New(t, options...), t}
	for name, role := range map[string]entity.Role{
		"owner": entity.Owner, "admin": entity.Admin, "developer": entity.Developer,
	} {
		w.AddUser(entity.User{ID: name, Name: name, Roles: []entity.Role{role}})
	}
	return w
}

func (w *enrollFixture) NewKey(curve elliptic.Curve) crypto.Signer {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	w.Check(err)
	return key
}

// Request returns a signing request for a key, or for a new key if it is nil.
func (w *enrollFixture) Request(key crypto.Signer, template x509.CertificateRequest) applications.KMIPCredential {
	if key == nil {
		key = w.NewKey(elliptic.P256())
	}
	var der []byte
	var err error
	fips140.WithoutEnforcement(func() { der, err = x509.CreateCertificateRequest(rand.Reader, &template, key) })
	w.Check(err)
	return applications.KMIPCredential{CSR: der}
}

func (w *enrollFixture) Fresh() applications.KMIPCredential {
	return w.Request(nil, x509.CertificateRequest{})
}

func (w *enrollFixture) SelfSigned(key crypto.Signer) *x509.Certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "array"}, NotAfter: w.Clock.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	w.Check(err)
	certificate, err := x509.ParseCertificate(der)
	w.Check(err)
	return certificate
}

func (w *enrollFixture) Enroll(in applications.KMIPEnrollment) *applications.KMIPClient {
	w.t.Helper()
	client, err := w.Engine.Applications.EnrollKMIPClient(w.t.Context(), enginetest.UserCall("owner"), in)
	w.Check(err)
	return client
}

func (w *enrollFixture) Renew(id string, in applications.KMIPCredential) *applications.KMIPClient {
	w.t.Helper()
	client, err := w.Engine.Applications.RenewKMIPClient(w.t.Context(), enginetest.UserCall("admin"), id, in)
	w.Check(err)
	return client
}

// Owner returns the application that a certificate authenticates.
func (w *enrollFixture) Owner(c *x509.Certificate) *entity.Application {
	return w.Engine.Authn.ApplicationByCertificate(sha256.Sum256(c.RawSubjectPublicKeyInfo))
}

func (w *enrollFixture) WantFault(err error, kind fault.Kind, text string) {
	w.t.Helper()
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || e.Kind != kind || !strings.Contains(fmt.Sprint(e.Detail, e.Fields), text) {
		w.t.Errorf("got %+v (%#v), want %v with %q", err, e, kind, text)
	}
}

// NewUserSubject creates a user with the given roles and returns the subject of a new session for that user.
func (w *Fixture) NewUserSubject(tenant, name string, roles ...entity.Role) *rbac.Subject {
	w.T.Helper()
	u, err := w.Engine.Users.CreateUser(w.T.Context(), w.Appliance(tenant), users.UserSpec{Name: name, Roles: roles})
	if err != nil {
		w.T.Fatal(err)
	}
	now := w.Now()
	session := entity.Session{User: u.ID, Tenant: tenant, CreatedAt: now.UnixMilli(), ExpiresAt: now.Add(7 * 24 * time.Hour).UnixMilli()}
	rand.Read(session.Hash[:])
	if err := w.Engine.Users.StartSession(w.T.Context(), w.Appliance(tenant), session); err != nil {
		w.T.Fatal(err)
	}
	s := w.Engine.Authn.SessionSubject(session.Hash)
	if s == nil {
		w.T.Fatal("the session has no subject")
	}
	return s
}

// Records returns the audit records written during run.
func (w *Fixture) Records(run func()) []audit.Record {
	var mu sync.Mutex
	var list []audit.Record
	w.Audit.OnAppend = func(r *audit.Record) {
		mu.Lock()
		defer mu.Unlock()
		list = append(list, *r)
	}
	run()
	w.Audit.OnAppend = nil
	return list
}

// AppFixture is a fixture with users in several roles for testing application management.
type AppFixture struct {
	*Fixture
	Owner, Admin, Developer, Other, Viewer *rbac.Subject
	Foreign                                *rbac.Subject // the owner of another tenant
	Mine                                   *entity.Application
}

func NewAppFixture(t *testing.T) *AppFixture {
	w := New(t)
	a := &AppFixture{
		Fixture: w, Owner: w.NewUserSubject(w.Tenant, "ow", entity.Owner), Admin: w.NewUserSubject(w.Tenant, "ad", entity.Admin),
		Developer: w.NewUserSubject(w.Tenant, "de", entity.Developer), Other: w.NewUserSubject(w.Tenant, "ot", entity.Developer),
		Viewer: w.NewUserSubject(w.Tenant, "vi", entity.Viewer), Foreign: w.NewUserSubject(w.NewTenant("second"), "fo", entity.Owner),
	}
	w.SelfService("open")
	w.SelfService("default")
	a.Mine = a.Create(a.Developer, applications.ApplicationSpec{Name: "mine", Grants: FullGrants("open")})
	return a
}

// SelfService creates a context that developers can grant to their applications.
func (w *Fixture) SelfService(name string) {
	w.T.Helper()
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: name})
	c := *w.Store.View().Tenant(w.Tenant).Context(name)
	c.SelfService, c.Revision = true, c.Revision+1
	if _, err := w.Store.Propose(w.T.Context(), command.ChangeContext{Context: c}); err != nil {
		w.T.Fatal(err)
	}
}

func FullGrants(contexts ...string) []entity.Grant {
	var list []entity.Grant
	for _, c := range contexts {
		list = append(list, entity.Grant{Context: c, Encrypt: true, Decrypt: true})
	}
	return list
}

func (a *AppFixture) Create(s *rbac.Subject, spec applications.ApplicationSpec) *entity.Application {
	a.T.Helper()
	app, err := a.Engine.Applications.CreateApplication(a.T.Context(), CallOf(s), spec)
	if err != nil {
		a.T.Fatal(err)
	}
	return app
}

// NewClientKeySpec returns the same client key for the same number.
func NewClientKeySpec(n byte) *applications.ClientKeySpec {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	return &applications.ClientKeySpec{PublicKey: private.Public().(ed25519.PublicKey)}
}

// AddClientKey adds a client key to an application and returns the subject of a token that the key signed.
func (a *AppFixture) AddClientKey(by *rbac.Subject, app *entity.Application, n byte) *rbac.Subject {
	a.T.Helper()
	spec := NewClientKeySpec(n)
	app, err := a.Engine.Applications.AddClientKey(a.T.Context(), CallOf(by), app.ID, *spec)
	if err != nil {
		a.T.Fatal(err)
	}
	s := Subject(app)
	s.Credential, s.ByClientKey, s.IssuedAt = spec.IDIn(app), true, 1
	return s
}

func (a *AppFixture) EncryptAs(s *rbac.Subject) error {
	return ErrorOf(a.Engine.Encryption.Encrypt(a.T.Context(), CallOf(s), &encryption.EncryptRequest{Context: "open"}))
}

// EncryptStreamAs encrypts a stream on the given node and calls midway when half of the input has been read.
func (a *AppFixture) EncryptStreamAs(node *engine.Engine, s *rbac.Subject, midway func()) error {
	return node.Encryption.EncryptStream(a.T.Context(), CallOf(s), &encryption.StreamRequest{Context: "open", Length: -1},
		&ChunkedReader{Data: Pattern(1 << 20), Part: 64 << 10, Hook: midway, At: 8},
		BeginInto(new(bytes.Buffer), new(encryption.StreamInfo)))
}

func (a *AppFixture) ContainUser(user *rbac.Subject, in incidents.UserIncident) error {
	plan, err := a.Engine.Incidents.ContainUser(a.T.Context(), CallOf(a.Owner), user.ID, in, "")
	if err != nil {
		return err
	}
	return ErrorOf(a.Engine.Incidents.ContainUser(a.T.Context(), CallOf(a.Owner), user.ID, in, plan.Digest()))
}

var PinnedCertificate = applications.ApplicationKey{Certificate: []byte(strings.Repeat("c", 32))}

// JustRead is the applications.ApplicationChange.IsCurrent of a caller who has just read the application.
func JustRead(*entity.Application) bool { return true }
