package engine_test

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// newPlaceholder creates a tenant and returns its context "default".
func (w *fixture) newPlaceholder(name string) *directory.Context {
	w.t.Helper()
	operator := w.userCall(w.tenant, directory.Operator)
	tenant, _, err := w.engine.CreateTenant(w.t.Context(), operator, name, iam.OwnerInvitation{Hash: randomHash()})
	if err != nil {
		w.t.Fatal(err)
	}
	c := w.store.View().Tenant(tenant.ID).Context("default")
	if c == nil || c.Algorithm != algs.AES256GCM || !c.SelfService || c.Enforcement != directory.EnforceAll {
		w.t.Fatalf("the default context of a new tenant is %+v", c)
	}
	return c
}

func TestNewTenantCreatesItsOwnDefault(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for name, c := range map[string]struct {
		spec    engine.ContextSpec
		version uint32
	}{
		"plain":         {engine.ContextSpec{}, 1},
		"hybrid":        {engine.ContextSpec{QuantumSafe: true}, 2},
		"format":        {engine.ContextSpec{Format: 3}, 2},
		"deterministic": {engine.ContextSpec{Derivation: directory.Deterministic}, 2},
	} {
		old := w.newPlaceholder(name)
		c.spec.Name = "other"
		w.newContext(old.Tenant, c.spec)
		c.spec.Name = old.Name
		returned, err := w.engine.CreateContext(t.Context(), w.userCall(old.Tenant, directory.Admin), c.spec)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		tenant := w.store.View().Tenant(old.Tenant)
		got, want := tenant.Context(old.Name), tenant.Context("other")
		if got.Algorithm != want.Algorithm || got.Format != want.Format || got.Derivation != want.Derivation ||
			got.SelfService || got.Layers != nil || got.RotationDays != 0 {
			t.Errorf("%s: got %+v, want the settings of %+v", name, got, want)
		}
		if got.Versions != c.version || got.ActiveKey != returned.ActiveKey || tenant.Version(old.ActiveKey) == nil {
			t.Errorf("%s: versions of %+v, returned %+v", name, got, returned)
		}
		_, err = w.engine.CreateContext(t.Context(), w.userCall(old.Tenant, directory.Admin), c.spec)
		if !errors.Is(err, fault.Conflict) {
			t.Errorf("%s: created twice: %v", name, err)
		}
	}
}

func TestDefaultInUseIsNotReplaced(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	granted, changed, disabled := w.newPlaceholder("granted"), w.newPlaceholder("changed"), w.newPlaceholder("disabled")
	w.app = w.newApplication(granted.Tenant, "app", "default")
	w.mustEncrypt("default", "p", "")
	_, changeErr := w.engine.ChangeContext(t.Context(), w.userCall(changed.Tenant, directory.Admin), "default", engine.ContextChange{})
	_, disableErr := w.engine.SetContextDisabled(t.Context(), w.userCall(disabled.Tenant, directory.Admin), "default", true)
	if err := errors.Join(changeErr, disableErr); err != nil {
		t.Fatal(err)
	}
	initial := w.newTenant("initial")
	w.newContext(initial, engine.DefaultContexts()[0])
	for i, tenant := range []string{granted.Tenant, changed.Tenant, disabled.Tenant, initial} {
		_, err := w.engine.CreateContext(t.Context(), w.userCall(tenant, directory.Admin), engine.ContextSpec{Name: "default"})
		if !errors.Is(err, fault.Conflict) {
			t.Errorf("tenant %d: %v, want a conflict", i, err)
		}
	}
}

// A node of the previous release could neither store a placeholder nor replace it.
func TestNoPlaceholderBeforeVersion5(t *testing.T) {
	t.Parallel()
	n := enginetest.Open(t, enginetest.Snapshot{})
	n.Apply(command.CreateCluster{Cluster: directory.Cluster{
		ID: enginetest.ClusterID, MasterKCV: n.Peers.KeyCheckValues().Master, CACertificate: []byte("CA"),
		CAKey: []byte("CA key"), CommandVersion: 4,
	}})
	tenant, _, err := n.Engine.CreateTenant(t.Context(), n.Engine.ApplianceCall("test", ""), "acme", iam.OwnerInvitation{Hash: randomHash()})
	n.Check(err)
	if c := n.State.View().Tenant(tenant.ID).Context("default"); c != nil {
		t.Errorf("got %+v", c)
	}
}

func TestPrefixGrantLeavesDefaultReplaceable(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	tenant := w.newPlaceholder("prefixed").Tenant
	_, err := w.engine.CreateApplication(t.Context(), w.userCall(tenant, directory.Admin),
		iam.ApplicationSpec{Name: "app", PrefixGrants: []directory.PrefixGrant{{Prefix: "def", Encrypt: true}}})
	w.check(err)
	_, err = w.engine.CreateContext(t.Context(), w.userCall(tenant, directory.Admin), engine.ContextSpec{Name: "default"})
	w.check(err)
}

func TestNoUpstreamImportIntoSelfServicePlaceholder(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	_, err := w.engine.ImportLegacy(t.Context(), w.userCall(w.newPlaceholder("migrated").Tenant, directory.Owner), &engine.LegacyRequest{
		Versions: []engine.LegacyVersion{{KeyID: "key_default_0123abcd", Context: "default", Tenant: "upstream", Number: 1}},
	})
	if e, ok := errors.AsType[*fault.Error](err); !ok || len(e.Fields) != 1 || !strings.Contains(e.Fields[0].Detail, "still self-service") {
		t.Errorf("got %v", err)
	}
}
