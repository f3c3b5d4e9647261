package usecase

import (
	"context"
	"errors"
	"testing"

	"cryptoserve/engine/access/rbac"
)

func TestKeyCreationsArePacedPerTenant(t *testing.T) {
	b := &Base{work: workQueues{keyCreations: map[KeyCost]*KeyedLock{CheapKey: NewKeyedLock()}}}
	pace := func(ctx context.Context, tenant, id string) (func(), error) {
		c := &Call{Subject: &rbac.Subject{Kind: rbac.KindApplication, Tenant: tenant, ID: id}}
		return b.PaceCreation(ctx, c, rbac.KMIPCreate, CheapKey)
	}
	end, err := pace(t.Context(), "one", "app_a")
	if err != nil {
		t.Fatal(err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := pace(canceled, "one", "app_b"); !errors.Is(err, errCreationsBusy) {
		t.Errorf("another caller of the tenant: %v", err)
	}
	admin := &Call{Subject: &rbac.Subject{Kind: rbac.KindUser, Tenant: "one", ID: "user_a", Privileged: true}}
	if _, err := b.PaceCreation(t.Context(), admin, rbac.RotateKey, CheapKey); err != nil {
		t.Errorf("an administrator of the tenant: %v", err)
	}
	if _, err := pace(t.Context(), "two", "app_c"); err != nil {
		t.Errorf("another tenant: %v", err)
	}
	end()
	if _, err := pace(t.Context(), "one", "app_b"); err != nil {
		t.Errorf("after the first creation: %v", err)
	}
}
