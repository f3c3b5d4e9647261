package engine_test

import (
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

// addKMIPUserUseCases creates a KMIP client with one object, and adds the operations with which users read KMIP objects.
func addKMIPUserUseCases(w *testbed.Fixture, t *testing.T, all map[string]func() (any, error), call func() *usecase.Call) {
	t.Helper()
	for _, c := range []command.Command{
		command.CreateSecretStore{Store: entity.SecretStore{
			Tenant: w.Tenant, Name: "tapes", ID: "store_tapes", CreatedAt: 1, CreatedBy: "setup", KMIP: true,
		}},
		command.CreateKMIPObjects{Objects: []command.NewKMIPObject{{Object: enginetest.KMIPKey(), Version: entity.SecretVersion{
			SecretRef: entity.SecretRef{Tenant: w.Tenant, Store: "tapes", Path: "id"}, Number: 1, Sealed: []byte{0}, CreatedAt: 1, CreatedBy: "app",
		}}}},
	} {
		w.Check(testbed.ErrorOf(w.Store.Propose(t.Context(), c)))
	}
	w.Check(testbed.ErrorOf(w.Engine.Applications.CreateApplication(t.Context(), w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "tapes", SecretGrants: []entity.SecretGrant{{Store: "tapes", Path: "*", Read: true}},
	})))
	all["KMIPObject"] = func() (any, error) {
		out, err := w.Engine.KMIP.KMIPObject(t.Context(), call(), "id")
		if err == nil && out.Digest != nil {
			t.Error("a user sees the digest of the material")
		}
		return testbed.OrNil(out.ID == "", out), err
	}
	all["ListKMIPObjects"] = func() (any, error) {
		out, err := w.Engine.KMIP.ListKMIPObjects(t.Context(), call(), kmipobjects.Filter{}, usecase.Range{})
		return testbed.OrNil(out == nil, out), err
	}
}

// addSecretUseCases adds the operations on stored secrets that respond from local state.
func addSecretUseCases(w *testbed.Fixture, t *testing.T, all map[string]func() (any, error)) {
	t.Helper()
	ctx, e, call := t.Context(), w.Engine, w.WriteSecret("value")
	all["ReadSecret"] = func() (any, error) {
		out, err := e.Secrets.ReadSecret(ctx, call(), testbed.StoredSecret, 0)
		return testbed.OrNil(out.Data.Len() == 0, out), err
	}
	all["SecretMetadata"] = func() (any, error) {
		out, err := e.Secrets.SecretMetadata(ctx, call(), testbed.StoredSecret)
		return testbed.OrNil(out.Current == 0, out), err
	}
	all["ListSecrets"] = func() (any, error) {
		out, err := e.Secrets.ListSecrets(ctx, call(), testbed.StoredSecret.Store, "", usecase.Range{})
		return testbed.OrNil(out == nil, out), err
	}
	all["ListSecretTree"] = func() (any, error) {
		out, err := e.Secrets.ListSecretTree(ctx, call(), testbed.StoredSecret.Store, "", usecase.Range{})
		return testbed.OrNil(out == nil, out), err
	}
	all["SecretStore"] = func() (any, error) {
		out, err := e.Secrets.SecretStore(ctx, call(), testbed.StoredSecret.Store)
		return testbed.OrNil(out.Record == nil, out), err
	}
	all["TransitOwnPermissions"] = func() (any, error) {
		out, err := e.Transit.OwnPermissions(ctx, call(), make([]transit.Permission, 1))
		return testbed.OrNil(out == nil, out), err
	}
	all["ListSecretStores"] = func() (any, error) {
		out, err := e.Secrets.ListSecretStores(ctx, call(), usecase.Range{})
		return testbed.OrNil(out == nil, out), err
	}
}
