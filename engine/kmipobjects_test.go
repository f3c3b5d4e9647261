package engine_test

import (
	"testing"
	"time"

	"cryptoserve/engine/iam"
	"cryptoserve/engine/kmipobjects"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

func TestKMIPWritesRecordValues(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "kmip.create")
	defer expectValues(t, "kmip.register")
	defer expectValues(t, "kmip.rekey")
	defer expectValues(t, "kmip.update")
	defer expectValues(t, "kmip.activate")
	defer expectValues(t, "kmip.revoke")
	defer expectValues(t, "kmip.destroy")
	defer expectValues(t, "kmip-object.locks-expire")
	w := newFixture(t)
	ctx, e := t.Context(), w.engine
	w.check(errorOf(w.store.Propose(ctx, command.CreateSecretStore{Store: entity.SecretStore{
		Tenant: w.tenant, Name: "array", ID: "store_array", CreatedAt: 1, CreatedBy: "setup", KMIP: true,
	}})))
	app, err := e.CreateApplication(ctx, w.appliance(w.tenant), iam.ApplicationSpec{
		Name: "array", SecretGrants: []entity.SecretGrant{{Store: "array", Path: "*", Read: true, Write: true}},
	})
	w.check(err)
	call := func() *usecase.Call { return callOf(subject(app)) }
	draft := entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{
		Type: entity.ObjectSymmetricKey, Algorithm: entity.ObjectAES, Length: 128,
	}}
	material := []byte("sixteen byte key")
	w.check(errorOf(e.CreateObject(ctx, call(), draft)))
	key, err := e.RegisterObject(ctx, call(), draft, material)
	w.check(err)
	w.check(errorOf(e.UpdateObject(ctx, call(), key.ID, func(o *entity.KMIPObject) error { o.ProtectStopAt = 1; return nil })))
	w.check(errorOf(e.UpdateObject(ctx, call(), key.ID, func(o *entity.KMIPObject) error { o.Sensitive = true; return nil })))
	w.clock.Add(int64(8 * 24 * time.Hour))
	w.check(e.RunTasks(ctx))
	w.check(e.ActivateObject(ctx, call(), key.ID))
	w.check(errorOf(e.RekeyObject(ctx, call(), key.ID, kmipobjects.Rekey{})))
	w.check(e.RevokeObject(ctx, call(), key.ID, kmipobjects.Revocation{Code: 1}))
	w.check(e.DestroyObject(ctx, call(), key.ID))
}
