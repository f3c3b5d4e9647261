package engine_test

import (
	"sync"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// enterNewTenant creates a tenant as an operator does, and makes it the fixture's tenant.
func (w *fixture) enterNewTenant(name string) {
	w.t.Helper()
	tenant, _, err := w.engine.CreateTenant(w.t.Context(), w.appliance(""), name, iam.OwnerInvitation{Hash: randomHash()})
	w.check(err)
	w.tenant = tenant.ID
}

func (w *fixture) wantRegistrationError(want fault.Kind, contexts ...string) {
	w.t.Helper()
	_, err := w.engine.RegisterApplication(w.t.Context(), w.userCall(w.tenant, entity.Developer),
		iam.RegisterSpec{Name: "app", Contexts: contexts})
	if fault.Of(err) != want {
		w.t.Errorf("got %v, want %v", err, want)
	}
}

func TestFirstGrantCreatesDefaultContext(t *testing.T) {
	t.Parallel()
	w, ctx := newFixture(t), t.Context()
	grants := []entity.Grant{{Context: "default", Encrypt: true}}
	for name, grant := range map[string]func() (*entity.Application, error){
		"register": func() (*entity.Application, error) {
			out, err := w.engine.RegisterApplication(ctx, w.userCall(w.tenant, entity.Developer), iam.RegisterSpec{Name: "app"})
			return out.Application, err
		},
		"create": func() (*entity.Application, error) {
			return w.engine.CreateApplication(ctx, w.owner(), iam.ApplicationSpec{Name: "app", Grants: grants})
		},
		"change": func() (*entity.Application, error) {
			return w.engine.ChangeApplication(ctx, w.owner(), w.newApplication(w.tenant, "app").ID, iam.ApplicationChange{Grants: grants})
		},
	} {
		w.enterNewTenant(name)
		w.wantRegistrationError(fault.NotFound, "default", "missing")
		// A context would affect 'apply' and --if-not-exists, and a key version would block master key retirement.
		if tenant := w.store.View().Tenant(w.tenant); tenant.Context("default") != nil || len(tenant.Versions()) != 0 {
			t.Fatalf("%s: the new tenant is not empty", name)
		}
		app, err := grant()
		w.check(err)
		w.app = app
		w.mustEncrypt("default", "p", "")
		if c := w.store.View().Tenant(w.tenant).Context("default"); c.Algorithm != algs.AES256GCM || !c.SelfService || c.MinimumBits != 256 {
			t.Errorf("%s: got %+v", name, c)
		}
	}
}

func TestConcurrentRegistrationsShareDefaultContext(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.enterNewTenant("fresh")
	developer := w.userCall(w.tenant, entity.Developer).Subject
	var calls sync.WaitGroup
	for _, name := range []string{"a", "b", "c"} {
		calls.Go(func() {
			if _, err := w.engine.RegisterApplication(t.Context(), callOf(developer), iam.RegisterSpec{Name: name}); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}

func TestNewTenantKeepsItsOwnDefault(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for name, create := range map[string]func(){
		"context": func() { w.newContext(w.tenant, engine.ContextSpec{Name: "default"}) },
		"transit": func() {
			w.app = w.newTransitManager("manager", "def")
			w.wantRegistrationError(fault.NotFound)
			key := w.createTransitKey(engine.TransitKeySpec{Name: "default", Derived: true})
			if key.Context.Transit == nil || !key.Context.Transit.Derived {
				t.Errorf("the options were ignored: %+v", key.Context)
			}
		},
		"import": func() {
			pending, wrap := enginetest.HostImport(t, sharedHSM, w.tenant, w.now())
			w.propose(pending)
			_, err := w.engine.ImportTransitKey(t.Context(), w.owner(), importFixture{w, wrap}.request("default", entity.TransitAES256, 1, 1))
			w.check(err)
		},
	} {
		w.enterNewTenant(name)
		create()
		w.wantRegistrationError(fault.Forbidden)
		if w.store.View().Tenant(w.tenant).Record().DefaultPending {
			t.Errorf("%s: a grant would recreate the context after its deletion", name)
		}
	}
}

func TestDefaultContextIsNotCreated(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.tenant = w.newTenant("not-pending")
	w.wantRegistrationError(fault.NotFound)

	w.enterNewTenant("named-key")
	w.newContext(w.tenant, engine.ContextSpec{Name: "signing"})
	_, err := w.engine.CreateKey(t.Context(), w.owner(), engine.KeySpec{Name: "default", Context: "signing", Algorithm: "Ed25519"})
	w.check(err)
	w.wantRegistrationError(fault.NotFound)
}

func TestNoDefaultPendingBeforeVersion5(t *testing.T) {
	t.Parallel()
	n := enginetest.Open(t, enginetest.Snapshot{})
	n.Apply(command.CreateCluster{Cluster: entity.Cluster{
		ID: enginetest.ClusterID, MasterKCV: n.Peers.KeyCheckValues().Master, CACertificate: []byte("CA"),
		CAKey: []byte("CA key"), CommandVersion: 4,
	}})
	tenant, _, err := n.Engine.CreateTenant(t.Context(), n.Engine.ApplianceCall("test", ""), "acme", iam.OwnerInvitation{Hash: randomHash()})
	n.Check(err)
	if tenant.DefaultPending {
		t.Errorf("got %+v", tenant)
	}
}
