package engine_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const (
	adopter       = "user_0000000000000001"
	adoptApprover = "user_0000000000000002"
)

// newAdoptionNode returns a node whose only user is an operator and owner, and an application's call.
func newAdoptionNode(t *testing.T, options ...func(*engine.Config)) (*enginetest.Node, func() *usecase.Call) {
	t.Helper()
	n := enginetest.New(t, options...)
	n.AddUser(entity.User{ID: adopter, Name: "olga", Roles: []entity.Role{entity.Operator, entity.Owner}})
	app := n.CreateApplication(enginetest.TenantID, "signer", engine.ContextSpec{Name: "signing"})
	return n, func() *usecase.Call {
		return callOf(subject(app))
	}
}

func adoptSpec(label string) engine.AdoptSpec {
	return engine.AdoptSpec{
		Name: "ca", Context: "signing", Algorithm: "ECDSA-P256", Store: enginetest.StoreName, Label: label,
	}
}

func adoptAs(t *testing.T, n *enginetest.Node, spec engine.AdoptSpec) (engine.Adoption, error) {
	t.Helper()
	return n.Engine.AdoptKey(t.Context(), enginetest.UserCall(adopter), spec)
}

func TestAdoptionPlanBindsThePublicKey(t *testing.T) {
	n, _ := newAdoptionNode(t)
	plan := func() string {
		p, err := n.Engine.PlanAction(t.Context(), enginetest.UserCall(adopter), "key.adopt", "pki/pkcs11:object=ca")
		n.Check(err)
		return p.Digest()
	}
	spec, other := adoptSpec("ca"), adoptSpec("other")
	spec.Plan, other.Plan = plan(), plan()
	if _, err := adoptAs(t, n, other); !errors.As(err, new(*impact.PlanChangedError)) {
		t.Errorf("adopting another key pair than the planned one: %v", err)
	}
	n.Stores.ReplaceKeys()
	if _, err := adoptAs(t, n, spec); !errors.As(err, new(*impact.PlanChangedError)) {
		t.Errorf("adopting a replaced key pair: %v", err)
	}
	spec.Plan = plan()
	_, err := adoptAs(t, n, spec)
	n.Check(err)
}

func TestAdoptionPlanDoesNotAuditAPIN(t *testing.T) {
	n, _ := newAdoptionNode(t)
	for _, scheme := range []string{"pkcs11:", "PKCS11:", ""} {
		target := "absent/" + scheme + "object=ca?pin-value=hunter2"
		if _, err := n.Engine.PlanAction(t.Context(), enginetest.UserCall(adopter), "key.adopt", target); err == nil {
			t.Errorf("%s was accepted", target)
		}
		records := n.Audit.Records()
		if last := records[len(records)-1]; last.Cause != "key.adopt" || strings.Contains(last.Resource, "hunter2") {
			t.Errorf("audit record for scheme %q: %+v", scheme, last.Record)
		}
	}
}

func TestAdoptionNeedsAnOperatorAndAnApproval(t *testing.T) {
	n, _ := newAdoptionNode(t)
	n.AddUser(entity.User{ID: adoptApprover, Name: "adam", Roles: []entity.Role{entity.Admin}})
	_, err := n.Engine.AdoptKey(t.Context(), enginetest.UserCall(adoptApprover), adoptSpec("ca"))
	if !errors.Is(err, fault.Forbidden) {
		t.Errorf("an administrator adopts: %v", err)
	}
	done, err := adoptAs(t, n, adoptSpec("ca"))
	n.Check(err)
	if done.Approval == nil || n.State.View().Tenant(enginetest.TenantID).NamedKey("ca") != nil {
		t.Fatal("the key was adopted without approval")
	}
	_, err = n.Engine.DecideApproval(t.Context(), enginetest.UserCall(adoptApprover), done.Approval.ID, true, "")
	n.Check(err)
	if o := n.State.View().Tenant(enginetest.TenantID).NamedKey("ca"); o == nil || !o.Adopted {
		t.Errorf("after the approval, the key is %+v", o)
	}
}

func TestStoreIsHiddenFromOtherTenants(t *testing.T) {
	n, _ := newAdoptionNode(t, func(c *engine.Config) { c.KeyStores = &enginetest.Stores{Tenant: "acme"} })
	n.AddUser(entity.User{ID: adoptApprover, Name: "adam", Roles: []entity.Role{entity.Admin}})
	n.Apply(command.CreateTenant{Tenant: entity.Tenant{
		ID: "tenant_0000000000000002", Name: "acme", Status: entity.Enabled, CreatedAt: enginetest.Start,
	}})
	n.CreateApplication("tenant_0000000000000002", "signer", engine.ContextSpec{Name: "signing"})
	ctx, admin := t.Context(), func() *usecase.Call { return enginetest.UserCall(adoptApprover) }
	if list, err := n.Engine.Stores(ctx, admin(), ""); err != nil || len(list) != 0 {
		t.Errorf("stores: %v, %v", list, err)
	}
	_, hidden := n.Engine.DiscoverKeys(ctx, admin(), "", enginetest.StoreName)
	_, absent := n.Engine.DiscoverKeys(ctx, admin(), "", "absent")
	if !errors.Is(hidden, fault.NotFound) || hidden.Error() != absent.Error() {
		t.Errorf("another tenant's store: %v; a missing store: %v", hidden, absent)
	}
	if _, err := n.Engine.DiscoverKeys(ctx, admin(), "acme", enginetest.StoreName); !errors.Is(err, fault.Forbidden) {
		t.Errorf("an administrator names another tenant: %v", err)
	}
	spec := adoptSpec("ca")
	if _, err := adoptAs(t, n, spec); !errors.Is(err, fault.NotFound) {
		t.Errorf("adopting for an unlisted tenant: %v", err)
	}
	spec.Tenant = "acme"
	if done, err := adoptAs(t, n, spec); err != nil || done.Approval == nil {
		t.Errorf("adopting for the listed tenant must await its approval: %+v, %v", done, err)
	}
}

func TestAdoptedKeyVersions(t *testing.T) {
	n, _ := newAdoptionNode(t)
	ctx, owner := t.Context(), func() *usecase.Call { return enginetest.UserCall(adopter) }
	first, err := adoptAs(t, n, adoptSpec("ca"))
	n.Check(err)
	_, again := adoptAs(t, n, adoptSpec("ca"))
	_, rotated := n.Engine.RotateKey(ctx, owner(), "ca")
	for i, err := range []error{again, rotated, n.Engine.SetKeyRotation(ctx, owner(), "ca", 30)} {
		if !errors.Is(err, fault.Conflict) {
			t.Errorf("attempt %d to add a version: %v", i, err)
		}
	}
	second, err := adoptAs(t, n, adoptSpec("ca-2"))
	if err != nil || second.Key.Record.Versions != 2 {
		t.Fatalf("second version: %+v, %v", second, err)
	}
	_, err = n.Engine.CompromiseVersion(ctx, owner(), first.Key.Record.ActiveKey, "leaked")
	n.Check(err)
	if _, err := adoptAs(t, n, adoptSpec("ca")); !errors.Is(err, fault.Conflict) {
		t.Errorf("adopting a compromised key pair again: %v", err)
	}
}

func TestRehearsalTestsExcludedKeys(t *testing.T) {
	n, _ := newAdoptionNode(t)
	_, err := adoptAs(t, n, adoptSpec("ca"))
	n.Check(err)
	run, err := n.Engine.CreateBackup(t.Context(), enginetest.UserCall(adopter), "")
	n.Check(err)
	for _, step := range []struct {
		change func()
		want   string
	}{
		{func() {}, fleet.KeyVerified},
		{n.Stores.ReplaceKeys, fleet.KeyMissing},
		{func() { n.Stores.Fail(fault.New(fault.HSMUnavailable, "test", "down")) }, fleet.KeyUnchecked},
	} {
		step.change()
		found, err := n.Engine.RehearseBackup(t.Context(), enginetest.UserCall(adopter), run.Backup, "")
		n.Check(err)
		list := found.Report.Excluded
		if len(list) != 1 || list[0].State != step.want || !strings.HasSuffix(list[0].URI, "=ca") || !found.Run.Succeeded() {
			t.Errorf("want a successful run with one %s key, got %+v, %+v", step.want, found.Run, list)
		}
	}
}

// hangingStores blocks every signature until its context is canceled.
type hangingStores struct {
	enginetest.Stores

	entered chan struct{}
}

func (s *hangingStores) SignDigest(
	ctx context.Context, _ keys.AdoptedKey, _ algs.Name, _ []byte, _ algs.Name, _ []byte,
) ([]byte, error) {
	s.entered <- struct{}{}
	<-ctx.Done()
	return nil, fault.New(fault.HSMUnavailable, "test", "no response")
}

func TestHangingStoreLeavesTheHSMQueueFree(t *testing.T) {
	stores := &hangingStores{entered: make(chan struct{}, 1)}
	n, app := newAdoptionNode(t, func(c *engine.Config) { c.KeyStores, c.HSMCalls = stores, 1 })
	_, err := adoptAs(t, n, adoptSpec("ca"))
	n.Check(err)
	_, err = n.Engine.CreateKey(t.Context(), enginetest.UserCall(adopter),
		engine.KeySpec{Name: "own", Context: "signing", Algorithm: "ECDSA-P256", Protection: keys.HSM})
	n.Check(err)
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	failed := make(chan error, 1)
	calls.Go(func() {
		_, err := n.Engine.Sign(ctx, app(), &engine.SignRequest{Key: "ca", Message: []byte("m")})
		failed <- err
	})
	select {
	case <-stores.entered:
	case err := <-failed:
		t.Fatal(err)
	}
	_, err = n.Engine.Sign(ctx, app(), &engine.SignRequest{Key: "own", Message: []byte("m")})
	n.Check(err)
}
