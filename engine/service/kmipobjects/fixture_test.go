package kmipobjects_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/usecase"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

const hour = int64(time.Hour / time.Millisecond)

// spyHSM counts key derivations.
type spyHSM struct {
	keyring.HSM
	calls    int
	onExpand func()
}

func (h *spyHSM) ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	if h.calls++; h.onExpand != nil {
		h.onExpand()
	}
	return h.HSM.ExpandWith(ctx, generation, info, n)
}

// fixture has the KMIP store "db" and a client that may read and write it.
type fixture struct {
	*enginetest.Node
	t       *testing.T
	hsm     *spyHSM
	subject *rbac.Subject
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, hsm: new(spyHSM)}
	f.Node = enginetest.New(t, f.hsm.install)
	f.addStore(enginetest.TenantID, "db", true)
	return f.as("writer", grant("db", true, true))
}

func (h *spyHSM) install(c *engine.Config) { h.HSM, c.HSM = c.HSM, h }

// otherNode returns a node with a copy of the state and empty caches.
func (f *fixture) otherNode(options ...func(*engine.Config)) *fixture {
	other := &fixture{t: f.t, hsm: new(spyHSM), subject: f.subject}
	other.Node = enginetest.Open(f.t, f.State.Snapshot(), append(options, other.hsm.install)...)
	return other
}

func (f *fixture) addStore(tenant, name string, kmip bool) {
	f.Apply(command.CreateSecretStore{Store: entity.SecretStore{
		Tenant: tenant, Name: name, ID: "store_" + tenant + name, CreatedAt: enginetest.Start, CreatedBy: "setup", KMIP: kmip,
	}})
}

func grant(store string, read, write bool) entity.SecretGrant {
	return entity.SecretGrant{Store: store, Path: "*", Read: read, Write: write}
}

// as returns the fixture with a new client.
func (f *fixture) as(name string, grants ...entity.SecretGrant) *fixture {
	return f.inTenant(enginetest.TenantID, name, grants...)
}

func (f *fixture) inTenant(tenant, name string, grants ...entity.SecretGrant) *fixture {
	spec := applications.ApplicationSpec{Name: name, SecretGrants: grants}
	app, err := f.Engine.Applications.CreateApplication(f.t.Context(), f.Engine.Admission.ApplianceCall("setup", tenant), spec)
	f.Check(err)
	other := *f
	other.subject = &rbac.Subject{Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID}
	return &other
}

func (f *fixture) call() *usecase.Call { return &usecase.Call{Subject: f.subject} }

func (f *fixture) now() int64 { return f.Clock.Now().UnixMilli() }

func (f *fixture) settings(s entity.Settings) {
	s.Revision = 1
	f.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: s})
}

// fails checks that err matches want, which may be nil.
func (f *fixture) fails(err, want error) {
	f.t.Helper()
	if !errors.Is(err, want) {
		f.t.Errorf("got %v, want %v", err, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func draft(t entity.ObjectType, algorithm entity.ObjectAlgorithm, length uint32) entity.KMIPObject {
	return entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{Type: t, Algorithm: algorithm, Length: length}}
}

func symmetric(algorithm entity.ObjectAlgorithm, length uint32) entity.KMIPObject {
	return draft(entity.ObjectSymmetricKey, algorithm, length)
}

type edit = func(*entity.KMIPObject)

func named(name string) edit {
	return func(o *entity.KMIPObject) { o.Names = []entity.ObjectName{{Value: name}} }
}

func active(o *entity.KMIPObject) { o.ActivationAt = enginetest.Start }

func (f *fixture) create(d entity.KMIPObject, edits ...edit) (kmipobjects.Object, error) {
	for _, e := range edits {
		e(&d)
	}
	return f.Engine.KMIP.CreateObject(f.t.Context(), f.call(), d)
}

// key creates an AES-256 key and returns its identifier.
func (f *fixture) key(edits ...edit) string {
	f.t.Helper()
	o, err := f.create(symmetric(entity.ObjectAES, 256), edits...)
	f.Check(err)
	return o.ID
}

func (f *fixture) register(d entity.KMIPObject, material []byte, edits ...edit) (kmipobjects.Object, error) {
	for _, e := range edits {
		e(&d)
	}
	return f.Engine.KMIP.RegisterObject(f.t.Context(), f.call(), d, material)
}

func (f *fixture) get(id string) ([]byte, error) {
	f.t.Helper()
	_, material, err := f.Engine.KMIP.GetObject(f.t.Context(), f.call(), id)
	if err != nil && material.Len() > 0 {
		f.t.Errorf("material was returned with the error %v", err)
	}
	return bytes.Clone(material.Reveal()), err
}

func (f *fixture) material(id string) []byte {
	f.t.Helper()
	material, err := f.get(id)
	f.Check(err)
	return material
}

func (f *fixture) describe(id string) kmipobjects.Object {
	f.t.Helper()
	o, err := f.Engine.KMIP.DescribeObject(f.t.Context(), f.call(), id)
	f.Check(err)
	return o
}

func (f *fixture) isIn(id string, want entity.ObjectState) {
	f.t.Helper()
	if got := f.describe(id).State; got != want {
		f.t.Errorf("the object is %v, want %v", got, want)
	}
}

func (f *fixture) update(id string, e edit) error {
	return errorOf(f.Engine.KMIP.UpdateObject(f.t.Context(), f.call(), id, func(o *entity.KMIPObject) error { e(o); return nil }))
}

func (f *fixture) activate(id string) error {
	return f.Engine.KMIP.ActivateObject(f.t.Context(), f.call(), id)
}

func (f *fixture) revoke(id string, compromised bool) error {
	return f.Engine.KMIP.RevokeObject(f.t.Context(), f.call(), id, kmipobjects.Revocation{Code: 1, Compromised: compromised})
}

func (f *fixture) destroy(id string) error {
	return f.Engine.KMIP.DestroyObject(f.t.Context(), f.call(), id)
}

func (f *fixture) locate(q kmipobjects.Query) ([]string, error) {
	ids, _, err := f.Engine.KMIP.LocateObjects(f.t.Context(), f.call(), q)
	return ids, err
}

func with(p kmipobjects.Cipher) func(kmipobjects.Object) (kmipobjects.Cipher, error) {
	return func(kmipobjects.Object) (kmipobjects.Cipher, error) { return p, nil }
}

var gcm = kmipobjects.Cipher{Mode: kmipobjects.ModeGCM}

func (f *fixture) encrypt(id string, p kmipobjects.Cipher, in kmipobjects.Message) (kmipobjects.Message, error) {
	return f.Engine.KMIP.EncryptWithObject(f.t.Context(), f.call(), id, with(p), in)
}

func (f *fixture) decrypt(id string, p kmipobjects.Cipher, in kmipobjects.Message) (kmipobjects.Message, error) {
	return f.Engine.KMIP.DecryptWithObject(f.t.Context(), f.call(), id, with(p), in)
}
