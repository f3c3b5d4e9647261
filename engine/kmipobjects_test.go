package engine_test

import (
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/engine/usecase"
)

func TestKMIPWritesRecordValues(t *testing.T) {
	t.Parallel()
	defer testbed.ExpectValues(t, "kmip.create")
	defer testbed.ExpectValues(t, "kmip.register")
	defer testbed.ExpectValues(t, "kmip.rekey")
	defer testbed.ExpectValues(t, "kmip.update")
	defer testbed.ExpectValues(t, "kmip.activate")
	defer testbed.ExpectValues(t, "kmip.revoke")
	defer testbed.ExpectValues(t, "kmip.destroy")
	defer testbed.ExpectValues(t, "kmip-object.locks-expire")
	w := testbed.New(t)
	ctx, e := t.Context(), w.Engine
	w.Check(testbed.ErrorOf(w.Store.Propose(ctx, command.CreateSecretStore{Store: entity.SecretStore{
		Tenant: w.Tenant, Name: "array", ID: "store_array", CreatedAt: 1, CreatedBy: "setup", KMIP: true,
	}})))
	app, err := e.Applications.CreateApplication(ctx, w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "array", SecretGrants: []entity.SecretGrant{{Store: "array", Path: "*", Read: true, Write: true}},
	})
	w.Check(err)
	call := func() *usecase.Call { return testbed.CallOf(testbed.Subject(app)) }
	draft := entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{
		Type: entity.ObjectSymmetricKey, Algorithm: entity.ObjectAES, Length: 128,
	}}
	material := []byte("sixteen byte key")
	w.Check(testbed.ErrorOf(e.KMIP.CreateObject(ctx, call(), draft)))
	key, err := e.KMIP.RegisterObject(ctx, call(), draft, material)
	w.Check(err)
	w.Check(testbed.ErrorOf(e.KMIP.UpdateObject(ctx, call(), key.ID, func(o *entity.KMIPObject) error { o.ProtectStopAt = 1; return nil })))
	w.Check(testbed.ErrorOf(e.KMIP.UpdateObject(ctx, call(), key.ID, func(o *entity.KMIPObject) error { o.Sensitive = true; return nil })))
	w.Clock.Add(int64(8 * 24 * time.Hour))
	w.Check(e.Periodic.RunTasks(ctx))
	w.Check(e.KMIP.ActivateObject(ctx, call(), key.ID))
	w.Check(testbed.ErrorOf(e.KMIP.RekeyObject(ctx, call(), key.ID, kmipobjects.Rekey{})))
	w.Check(e.KMIP.RevokeObject(ctx, call(), key.ID, kmipobjects.Revocation{Code: 1}))
	w.Check(e.KMIP.DestroyObject(ctx, call(), key.ID))
}
