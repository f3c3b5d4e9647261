package applications_test

import (
	"sync"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/tenants"
	"cryptoserve/engine/service/transit"
)

// enterNewTenant creates a tenant as an operator does, and makes it the fixture's tenant.
func enterNewTenant(w *testbed.Fixture, name string) {
	w.T.Helper()
	tenant, _, err := w.Engine.Tenants.CreateTenant(w.T.Context(), w.Appliance(""), name, tenants.OwnerInvitation{Hash: testbed.RandomHash()})
	w.Check(err)
	w.Tenant = tenant.ID
}

func wantRegistrationError(w *testbed.Fixture, want fault.Kind, contexts ...string) {
	w.T.Helper()
	_, err := w.Engine.Applications.RegisterApplication(w.T.Context(), w.UserCall(w.Tenant, entity.Developer),
		applications.RegisterSpec{Name: "app", Contexts: contexts})
	if fault.Of(err) != want {
		w.T.Errorf("got %v, want %v", err, want)
	}
}

func TestFirstGrantCreatesDefaultContext(t *testing.T) {
	t.Parallel()
	w, ctx := testbed.New(t), t.Context()
	grants := []entity.Grant{{Context: "default", Encrypt: true}}
	for name, grant := range map[string]func() (*entity.Application, error){
		"register": func() (*entity.Application, error) {
			out, err := w.Engine.Applications.RegisterApplication(ctx, w.UserCall(w.Tenant, entity.Developer), applications.RegisterSpec{Name: "app"})
			return out.Application, err
		},
		"create": func() (*entity.Application, error) {
			return w.Engine.Applications.CreateApplication(ctx, w.Owner(), applications.ApplicationSpec{Name: "app", Grants: grants})
		},
		"change": func() (*entity.Application, error) {
			return w.Engine.Applications.ChangeApplication(ctx, w.Owner(), w.NewApplication(w.Tenant, "app").ID, applications.ApplicationChange{Grants: grants})
		},
	} {
		enterNewTenant(w, name)
		wantRegistrationError(w, fault.NotFound, "default", "missing")
		// A context would affect 'apply' and --if-not-exists, and a key version would block master key retirement.
		if tenant := w.Store.View().Tenant(w.Tenant); tenant.Context("default") != nil || len(tenant.Versions()) != 0 {
			t.Fatalf("%s: the new tenant is not empty", name)
		}
		app, err := grant()
		w.Check(err)
		w.App = app
		w.MustEncrypt("default", "p", "")
		if c := w.Store.View().Tenant(w.Tenant).Context("default"); c.Algorithm != algs.AES256GCM || !c.SelfService || c.MinimumBits != 256 {
			t.Errorf("%s: got default context %+v, want self-service AES-256-GCM with a 256-bit minimum", name, c)
		}
	}
}

func TestConcurrentRegistrationsShareDefaultContext(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	enterNewTenant(w, "fresh")
	developer := w.UserCall(w.Tenant, entity.Developer).Subject
	var calls sync.WaitGroup
	for _, name := range []string{"a", "b", "c"} {
		calls.Go(func() {
			if _, err := w.Engine.Applications.RegisterApplication(t.Context(), testbed.CallOf(developer), applications.RegisterSpec{Name: name}); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}

func TestNewTenantKeepsItsOwnDefault(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for name, create := range map[string]func(){
		"context": func() { w.NewContext(w.Tenant, contexts.ContextSpec{Name: "default"}) },
		"transit": func() {
			w.App = w.NewTransitManager("manager", "def")
			wantRegistrationError(w, fault.NotFound)
			key := w.CreateTransitKey(transit.KeySpec{Name: "default", Derived: true})
			if key.Context.Transit == nil || !key.Context.Transit.Derived {
				t.Errorf("the options were ignored: %+v", key.Context)
			}
		},
		"import": func() {
			pending, wrap := enginetest.HostImport(t, testbed.SharedHSM, w.Tenant, w.Now())
			w.Propose(pending)
			_, err := w.Engine.Transit.ImportKey(t.Context(), w.Owner(), testbed.ImportFixture{Fixture: w, Wrap: wrap}.Request("default", entity.TransitAES256, 1, 1))
			w.Check(err)
		},
	} {
		enterNewTenant(w, name)
		create()
		wantRegistrationError(w, fault.Forbidden)
		if w.Store.View().Tenant(w.Tenant).Record().DefaultPending {
			t.Errorf("%s: a grant would recreate the context after its deletion", name)
		}
	}
}

func TestDefaultContextIsNotCreated(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.Tenant = w.NewTenant("not-pending")
	wantRegistrationError(w, fault.NotFound)

	enterNewTenant(w, "named-key")
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "signing"})
	_, err := w.Engine.NamedKeys.CreateKey(t.Context(), w.Owner(), namedkeys.KeySpec{Name: "default", Context: "signing", Algorithm: "Ed25519"})
	w.Check(err)
	wantRegistrationError(w, fault.NotFound)
}
