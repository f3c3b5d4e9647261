package engine_test

import (
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/kmipobjects"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// addKMIPUserUseCases creates a KMIP client with one object, and adds the operations with which users read KMIP objects.
func (w *fixture) addKMIPUserUseCases(t *testing.T, all map[string]func() (any, error), call func() *usecase.Call) {
	t.Helper()
	for _, c := range []command.Command{
		command.CreateSecretStore{Store: entity.SecretStore{
			Tenant: w.tenant, Name: "tapes", ID: "store_tapes", CreatedAt: 1, CreatedBy: "setup", KMIP: true,
		}},
		command.CreateKMIPObjects{Objects: []command.NewKMIPObject{{Object: enginetest.KMIPKey(), Version: entity.SecretVersion{
			SecretRef: entity.SecretRef{Tenant: w.tenant, Store: "tapes", Path: "id"}, Number: 1, Sealed: []byte{0}, CreatedAt: 1, CreatedBy: "app",
		}}}},
	} {
		w.check(errorOf(w.store.Propose(t.Context(), c)))
	}
	w.check(errorOf(w.engine.CreateApplication(t.Context(), w.appliance(w.tenant), iam.ApplicationSpec{
		Name: "tapes", SecretGrants: []entity.SecretGrant{{Store: "tapes", Path: "*", Read: true}},
	})))
	all["KMIPObject"] = func() (any, error) {
		out, err := w.engine.KMIPObject(t.Context(), call(), "id")
		if err == nil && out.Digest != nil {
			t.Error("a user sees the digest of the material")
		}
		return orNil(out.ID == "", out), err
	}
	all["ListKMIPObjects"] = func() (any, error) {
		out, err := w.engine.ListKMIPObjects(t.Context(), call(), kmipobjects.Filter{}, usecase.Range{})
		return orNil(out == nil, out), err
	}
}
