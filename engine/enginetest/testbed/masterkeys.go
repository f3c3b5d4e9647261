package testbed

import (
	"context"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

// HSMMasterKeys implements nodes.MasterKeyStore on the real HSM. Key transfer between HSMs is faked.
type HSMMasterKeys struct{ Wrapped []entity.MasterRequest }

func (k *HSMMasterKeys) MasterKeys() map[uint32]entity.KeyCheckValues {
	list := map[uint32]entity.KeyCheckValues{}
	for generation, kcvs := range SharedHSM.Generations() {
		list[generation] = entity.KeyCheckValues(kcvs)
	}
	return list
}

func (k *HSMMasterKeys) FindMasterKeys(ctx context.Context, generation uint32) error {
	return SharedHSM.FindGeneration(ctx, generation)
}

func (k *HSMMasterKeys) GenerateMasterKey(ctx context.Context, generation uint32) error {
	_, err := SharedHSM.MakeGeneration(ctx, generation)
	return err
}

func (k *HSMMasterKeys) RequestMasterKey(context.Context, uint32) (entity.MasterRequest, error) {
	return entity.MasterRequest{}, fault.New(fault.Internal, "test", "this node has the key")
}

func (k *HSMMasterKeys) WrapMasterKey(_ context.Context, generation uint32, in *entity.MasterRequest) (entity.KeyTransfer, error) {
	k.Wrapped = append(k.Wrapped, *in)
	return entity.KeyTransfer{Master: []byte{1}, WrapPrivate: []byte{2}, WrapSecret: []byte{3}, Check: k.MasterKeys()[generation]}, nil
}

func (k *HSMMasterKeys) ReceiveMasterKey(context.Context, uint32, *entity.KeyTransfer) error {
	return fault.New(fault.Internal, "test", "this node has the key")
}

func (k *HSMMasterKeys) DropMasterKey(ctx context.Context, generation uint32) error {
	return SharedHSM.DropGeneration(ctx, generation)
}

func (k *HSMMasterKeys) DiscardMasterKey(ctx context.Context, generation uint32) error {
	return SharedHSM.DiscardGeneration(ctx, generation)
}

func (k *HSMMasterKeys) MasterKeyCreator(ctx context.Context, generation uint32) (keys.Creator, error) {
	return SharedHSM.Creator(ctx, generation)
}

func (k *HSMMasterKeys) CanGenerateMasterKey(ctx context.Context, generation uint32) error {
	return SharedHSM.CanMakeGeneration(ctx, generation)
}

func (k *HSMMasterKeys) CanWrapMasterKey() error { return nil }

func (k *HSMMasterKeys) InheritedKeys() bool { return false }

// RotatesMasterKeys makes the HSM use the fixture's active master keys, and removes the later generations at cleanup.
func (w *Fixture) RotatesMasterKeys() {
	masterKeyFixture.Store(w)
	w.T.Cleanup(func() {
		masterKeyFixture.Store(nil)
		for _, generation := range SharedHSM.Held() {
			if generation == 1 {
				continue
			}
			if err := SharedHSM.DropGeneration(context.Background(), generation); err != nil {
				w.T.Error(err)
			}
		}
	})
}

// RemoveFromHSM deletes a master key generation, even the active one, without the cluster's knowledge.
func (w *Fixture) RemoveFromHSM(generation uint32) {
	w.T.Helper()
	masterKeyFixture.Store(nil) // the HSM protects the active generation
	defer masterKeyFixture.Store(w)
	w.Check(SharedHSM.DropGeneration(w.T.Context(), generation))
}

// DestroyedObject registers and destroys a KMIP object. It also returns a source of calls by the object's client.
func (w *Fixture) DestroyedObject(material string) (entity.SecretRef, func() *usecase.Call) {
	w.T.Helper()
	ctx := w.T.Context()
	w.Check(ErrorOf(w.Store.Propose(ctx, command.CreateSecretStore{
		Store: entity.SecretStore{Tenant: w.Tenant, Name: "array", ID: "store_array", KMIP: true},
	})))
	app, err := w.Engine.Applications.CreateApplication(ctx, w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "array", SecretGrants: []entity.SecretGrant{{Store: "array", Path: "*", Read: true, Write: true}},
	})
	w.Check(err)
	call := func() *usecase.Call { return CallOf(Subject(app)) }
	draft := entity.KMIPObject{ObjectMaterial: entity.ObjectMaterial{Type: entity.ObjectOpaque}}
	o, err := w.Engine.KMIP.RegisterObject(ctx, call(), draft, []byte(material))
	w.Check(err)
	w.Check(w.Engine.KMIP.DestroyObject(ctx, call(), o.ID))
	return entity.SecretRef{Tenant: w.Tenant, Store: o.Store, Path: o.ID}, call
}

// RotateWithoutStandby adds the standby host-2 and activates master key generation 2, which it lacks.
func (c *ClusterFixture) RotateWithoutStandby(spec masterkeys.RotationSpec) {
	c.T.Helper()
	c.RotatesMasterKeys()
	c.Propose(command.FinalizeVersion{Version: command.LatestVersion()})
	c.AddMember(2)
	c.Propose(command.SetStandby{Members: []string{Member(2)}, Standby: true})
	if _, err := c.Engine.MasterKeys.RotateMasterKey(c.T.Context(), Forced(c.Operator), spec); err != nil {
		c.T.Fatal(err)
	}
	for range 2 { // generate, then activate
		c.Clock.Add(int64(time.Minute))
		c.Engine.MasterKeys.ReconcileMasterKeys(c.T.Context())
	}
}

var StoredSecret = secrets.Ref{Store: "team/kv", Path: "shop/db#1"}

// WriteSecret stores StoredSecret and returns a source of calls by an application that may read it.
func (w *Fixture) WriteSecret(value string) func() *usecase.Call {
	w.T.Helper()
	ctx := w.T.Context()
	w.Check(ErrorOf(w.Engine.Secrets.CreateSecretStore(ctx, w.Appliance(w.Tenant), StoredSecret.Store)))
	app, err := w.Engine.Applications.CreateApplication(ctx, w.Appliance(w.Tenant), applications.ApplicationSpec{
		Name: "database", SecretGrants: []entity.SecretGrant{{Store: StoredSecret.Store, Path: "*", Read: true, Write: true}},
	})
	w.Check(err)
	call := func() *usecase.Call { return CallOf(Subject(app)) }
	w.Check(ErrorOf(w.Engine.Secrets.WriteSecret(ctx, call(), StoredSecret, []byte(value), nil)))
	return call
}
