package engine_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

// residentCluster is two engines that share a replicated state and a simulated Luna HSM.
type residentCluster struct {
	*enginetest.Node
	t      *testing.T
	hsm    *hsm.Token
	second *engine.Engine
	faults string // directory for hsmtest.FaultsIn
	// onPeerCall, if set, runs before each call to the second node and can fail it.
	onPeerCall func() error
}

func (c *residentCluster) reach() error {
	if c.onPeerCall == nil {
		return nil
	}
	return c.onPeerCall()
}

func (c *residentCluster) CheckKey(ctx context.Context, _ string, k engine.KeyCheck) (engine.KeyCheckResult, error) {
	return c.second.CheckLocalKey(ctx, k), c.reach()
}

func (c *residentCluster) HSMKeys(ctx context.Context, _ string) (engine.NodeHSMKeys, error) {
	return c.second.LocalHSMKeys(ctx), nil
}

func newResidentCluster(t *testing.T) *residentCluster {
	testenv.Slow(t)
	t.Parallel()
	vendors := hsmtest.Vendors()
	luna := vendors[slices.IndexFunc(vendors, func(v hsmtest.Vendor) bool { return v.Name == "luna" })]
	faults := t.TempDir()
	luna.Rules = append(luna.Rules, hsmtest.FaultsIn(faults))
	config := luna.Token(t)
	config.Cluster = func() hsm.Cluster { return hsm.Cluster{ID: enginetest.ClusterID} }
	token, err := hsm.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = token.Close(context.Background()) })
	if err := token.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	c := &residentCluster{t: t, hsm: token, faults: faults}
	var second engine.Config
	c.Node = enginetest.New(t, func(config *engine.Config) {
		config.HSM, config.Resident, config.KeepsKeys, config.KeyPeers = token, token, true, c
		second = *config
	})
	c.AddMember(2)
	second.NodeID = "node_2"
	c.second, err = engine.New(second)
	c.Check(err)
	t.Cleanup(c.second.Close)
	c.AddUser(entity.User{ID: residentOwner, Name: "owner", Roles: []entity.Role{entity.Owner, entity.Operator}})
	_, err = c.Engine.CreateContext(t.Context(), c.Call(), engine.ContextSpec{Name: "signing"})
	c.Check(err)
	return c
}

const residentOwner = "usr_0000000000000001"

func (c *residentCluster) owner() *usecase.Call { return enginetest.UserCall(residentOwner) }

func (c *residentCluster) create(name string) (engine.KeyInfo, error) {
	spec := engine.KeySpec{Name: name, Context: "signing", Algorithm: "ECDSA-P256", Protection: keys.HSM}
	return c.Engine.CreateKey(c.t.Context(), c.owner(), spec)
}

// require checks the kind of an error and the number of resident keys in the HSM.
func (c *residentCluster) require(err error, kind fault.Kind, objects int) {
	c.t.Helper()
	found, listErr := c.hsm.ResidentKeys(c.t.Context())
	if fault.Of(err) != kind || listErr != nil || len(found) != objects {
		c.t.Fatalf("got error %v and objects %v (%v), want kind %d and %d objects", err, found, listErr, kind, objects)
	}
}

func (c *residentCluster) orphans() []engine.Orphan {
	c.t.Helper()
	reports, err := c.Engine.HSMKeys(c.t.Context(), c.owner())
	c.Check(err)
	return reports[0].Orphans
}

func TestResidentKeyCreationCleansUp(t *testing.T) {
	c := newResidentCluster(t)
	info, err := c.create("kept")
	if c.require(err, fault.Unknown, 1); len(info.Warnings) != 1 || !info.Versions[0].Resident() {
		t.Errorf("created %+v", info)
	}

	c.onPeerCall = func() error { return errors.New("connection refused") }
	_, err = c.create("unreachable")
	c.require(err, fault.Unavailable, 1)

	c.onPeerCall = nil
	c.State.OnPropose(func(context.Context) error { // the limit drops after the engine has checked it
		c.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: entity.Settings{Revision: 1, ResidentKeyLimit: 1}})
		return nil
	})
	_, err = c.create("rejected")
	c.require(err, fault.Conflict, 1)
	c.State.OnPropose(nil)
	_, err = c.Engine.RotateKey(t.Context(), c.owner(), "kept")
	c.require(err, fault.Conflict, 1)

	_, err = c.Engine.ChangeSettings(t.Context(), c.owner(), entity.Settings{Revision: 1, ResidentKeyLimit: 2}, "")
	c.Check(err)
	c.State.FailWrites(fault.LedgerUnavailable)
	_, err = c.create("unknown")
	c.require(err, fault.LedgerUnavailable, 2)
	c.State.FailWrites(nil)
	c.require(c.Engine.RunTasks(t.Context()), fault.Unknown, 2)
	orphans := c.orphans()
	if len(orphans) != 1 || orphans[0].Creator != keys.ThisCluster {
		t.Fatalf("orphans: %+v", orphans)
	}
	live := keys.ResidentLabel(info.Versions[0].Wrapped)
	c.require(c.Engine.DeleteOrphanedKey(t.Context(), c.owner(), live, true), fault.Conflict, 2)
	c.require(c.Engine.DeleteOrphanedKey(t.Context(), c.owner(), orphans[0].Label, false), fault.Unknown, 1)

	c.State.OnPropose(func(context.Context) error { // the new key's object exists, but its record does not
		c.State.OnPropose(nil)
		c.require(c.Engine.DeleteOrphanedKey(t.Context(), c.owner(), c.orphans()[0].Label, true), fault.Conflict, 2)
		return nil
	})
	_, err = c.Engine.RotateKey(t.Context(), c.owner(), "kept")
	c.require(err, fault.Unknown, 2)
}

func TestResidentKeysAreVerifiedAndDeleted(t *testing.T) {
	c := newResidentCluster(t)
	destroyed, err := c.create("destroyed")
	c.Check(err)
	lost, err := c.create("lost")
	c.Check(err)
	if c.second.VerifyHSMKeys(t.Context()); c.second.UnusableKeysFinding() != nil {
		t.Fatal(c.second.UnusableKeysFinding())
	}

	id := destroyed.Record.ActiveKey
	_, err = c.Engine.DeactivateVersion(t.Context(), c.owner(), id, "")
	c.Check(err)
	_, err = c.Engine.DestroyVersion(t.Context(), c.owner(), id, "unused", nil)
	c.Check(err)
	c.require(c.Engine.RunTasks(t.Context()), fault.Unknown, 2)
	c.Clock.Advance(8 * 24 * time.Hour)
	if c.require(c.Engine.RunTasks(t.Context()), fault.Unknown, 1); len(c.State.View().KeyDeletions()) != 1 {
		t.Error("the deletion record did not wait for the second node")
	}
	if c.require(c.second.RunTasks(t.Context()), fault.Unknown, 1); len(c.State.View().KeyDeletions()) != 0 {
		t.Error("the deletion record remains after every node has confirmed it")
	}

	label := keys.ResidentLabel(lost.Versions[0].Wrapped)
	c.Check(c.hsm.DropKey(t.Context(), label))
	c.second.VerifyHSMKeys(t.Context())
	if f := c.second.UnusableKeysFinding(); f == nil || !strings.Contains(f.Detail, label) {
		t.Errorf("finding: %+v", f)
	}
	if list := c.second.LocalHSMKeys(t.Context()).Unusable; len(list) != 1 || list[0].Key != "lost" {
		t.Errorf("unusable keys: %+v", list)
	}
}

func TestForeignOrphanNeedsConfirmation(t *testing.T) {
	t.Parallel()
	n := enginetest.New(t)
	n.AddUser(entity.User{ID: residentOwner, Name: "owner", Roles: []entity.Role{entity.Owner, entity.Operator}})
	err := n.Engine.DeleteOrphanedKey(t.Context(), enginetest.UserCall(residentOwner), enginetest.OrphanLabel, false)
	if !errors.Is(err, fault.Conflict) {
		t.Errorf("without the confirmation: %v", err)
	}
	n.Check(n.Engine.DeleteOrphanedKey(t.Context(), enginetest.UserCall(residentOwner), enginetest.OrphanLabel, true))
}

func TestOnlyOperatorsRaiseResidentKeyLimit(t *testing.T) {
	t.Parallel()
	const plainOwner = "usr_0000000000000002"
	n := enginetest.New(t)
	n.AddUser(entity.User{ID: residentOwner, Name: "both", Roles: []entity.Role{entity.Owner, entity.Operator}})
	n.AddUser(entity.User{ID: plainOwner, Name: "owner", Roles: []entity.Role{entity.Owner}})
	var revision uint32
	for _, step := range []struct {
		user  string
		limit uint32
		want  fault.Kind
	}{
		{plainOwner, 1, fault.Unknown},
		{plainOwner, entity.DefaultResidentKeyLimit, fault.Unknown},
		{plainOwner, entity.DefaultResidentKeyLimit + 1, fault.Forbidden},
		{residentOwner, 1000, fault.Unknown},
		{plainOwner, 1000, fault.Unknown},
		{plainOwner, 500, fault.Unknown},
		{plainOwner, 501, fault.Forbidden},
	} {
		settings := entity.Settings{Revision: revision, ResidentKeyLimit: step.limit}
		_, err := n.Engine.ChangeSettings(t.Context(), enginetest.UserCall(step.user), settings, "")
		if fault.Of(err) != step.want || step.want == fault.Unknown && err != nil {
			t.Fatalf("%+v: got error %v", step, err)
		}
		if err == nil {
			revision++
		}
	}
}
