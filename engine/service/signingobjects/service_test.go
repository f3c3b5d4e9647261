package signingobjects_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"sync/atomic"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/signingobjects"
	"cryptoserve/engine/usecase"
)

func TestMain(m *testing.M) { testbed.Main(m) }

// createKey creates an HSM-protected key in the context "signing", for a new application.
func createKey(t *testing.T, n *enginetest.Node) (*signingobjects.Object, func() *usecase.Call) {
	t.Helper()
	app, err := n.Engine.Applications.CreateApplication(t.Context(), n.Call(), applications.ApplicationSpec{
		Name: "creator", SigningGrants: []entity.SigningGrant{{Context: "signing", MaxKeys: 1}},
	})
	n.Check(err)
	call := func() *usecase.Call { return testbed.CallOf(testbed.Subject(app)) }
	spec := signingobjects.KeySpec{Context: "signing", Algorithm: "ECDSA-P256", Nonce: make([]byte, 16)}
	var pair signingobjects.KeyPair
	for range 2 { // a retry creates nothing
		pair, err = n.Engine.SigningObjects.CreateSigningKey(t.Context(), call(), spec)
		n.Check(err)
	}
	return pair.Private, call
}

func checkRequest(t *testing.T, n *enginetest.Node, user, key string) {
	t.Helper()
	out, err := n.Engine.SigningObjects.CreateCertificateRequest(t.Context(), enginetest.UserCall(user), key, "CN=a", nil)
	n.Check(err)
	block, _ := pem.Decode([]byte(out.PEM))
	request, err := x509.ParseCertificateRequest(block.Bytes)
	n.Check(err)
	n.Check(request.CheckSignature())
}

func TestResidentSigningKey(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	key, call := createKey(t, c.Node)
	checkRequest(t, c.Node, testbed.ResidentOwner, key.Key.Name)
	c.Check(c.Engine.SigningObjects.DeleteSigningObject(t.Context(), call(), key.Ref.String()))
	if found, err := c.HSM.ResidentKeys(t.Context()); err != nil || len(found) != 1 {
		t.Errorf("during the waiting period, the HSM has %v (%v)", found, err)
	}
	v := c.State.View().Tenant(enginetest.TenantID).Version(key.Version.ID)
	c.Apply(command.DestroyVersion{Tenant: v.Tenant, Key: v.ID, At: v.DestroyAt})
	if len(c.State.View().KeyDeletions()) != 1 {
		t.Error("the erasure leaves the key in the HSM")
	}
}

func TestAdoptedSigningKey(t *testing.T) {
	n, _ := testbed.NewAdoptionNode(t)
	adopted, err := testbed.AdoptAs(t, n, testbed.AdoptSpec("ca"))
	n.Check(err)
	checkRequest(t, n, testbed.Adopter, "ca")
	_, call := createKey(t, n)
	err = n.Engine.SigningObjects.DeleteSigningObject(t.Context(), call(), adopted.Key.Record.ActiveKey+".private")
	if !errors.Is(err, fault.Forbidden) {
		t.Errorf("an application deletes an adopted key: %v", err)
	}
}

// follower serves an old view until the next barrier.
type follower struct {
	usecase.Store
	old atomic.Pointer[usecase.View]
}

func (*follower) Lease() int64 { return 1 }

func (f *follower) View() usecase.View {
	if old := f.old.Load(); old != nil {
		return *old
	}
	return f.Store.View()
}

func (f *follower) Barrier(context.Context) error {
	f.old.Store(nil)
	return nil
}

func TestFollowerFindsANewLabel(t *testing.T) {
	store := new(follower)
	n, _ := testbed.NewAdoptionNode(t, func(c *engine.Config) { store.Store, c.Store = c.Store, store })
	key, call := createKey(t, n)
	store.old.Store(new(n.State.View()))
	n.Apply(command.LabelSigningObject{
		Tenant: enginetest.TenantID, Object: key.Ref, To: keys.ObjectLabel{Label: "web"}, SetLabel: true,
	})
	filter := signingobjects.Filter{Label: new("web")}
	list, err := n.Engine.SigningObjects.SigningObjects(t.Context(), call(), "signing", filter, usecase.Range{})
	n.Check(err)
	for range list {
		return
	}
	t.Error("the search missed a committed write")
}

func TestLabelIsClaimedDuringCreation(t *testing.T) {
	n, _ := testbed.NewAdoptionNode(t)
	creator := func(name string) func() error {
		app, err := n.Engine.Applications.CreateApplication(t.Context(), n.Call(), applications.ApplicationSpec{
			Name: name, SigningGrants: []entity.SigningGrant{{Context: "signing", MaxKeys: 1}},
		})
		n.Check(err)

		spec := signingobjects.KeySpec{
			Context: "signing", Algorithm: "Ed25519", Protection: keys.Host, Nonce: make([]byte, 16),
			Private: keys.ObjectLabel{Label: "web"},
		}
		return func() error {
			_, err := n.Engine.SigningObjects.CreateSigningKey(t.Context(), testbed.CallOf(testbed.Subject(app)), spec)
			return err
		}
	}
	first, second := creator("first"), creator("second")

	lost := fault.New(fault.Unavailable, "test", "the write was lost")
	n.State.OnPropose(func(context.Context) error {
		n.State.OnPropose(nil)
		if err := second(); !errors.Is(err, fault.Conflict) {
			t.Errorf("during another application's creation: got %v, want a conflict", err)
		}
		return lost
	})
	if err := first(); !errors.Is(err, lost) {
		t.Fatalf("got %v, want %v", err, lost)
	}

	n.Check(second()) // the failed creation has released the label
}
