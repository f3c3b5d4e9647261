package manifest

import (
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// newTenantWithPlaceholder returns a tenant with a copy of the default context that a new tenant gets.
func newTenantWithPlaceholder(t *testing.T) *tenant {
	t.Helper()
	n := newTenant(t)
	other, _, err := n.Engine.CreateTenant(t.Context(), n.Engine.ApplianceCall("test", ""), "other", iam.OwnerInvitation{Hash: [32]byte{1}})
	n.Check(err)
	records := n.State.View().Tenant(other.ID)
	c := *records.Context("default")
	v := *records.Version(c.ActiveKey)
	v.Tenant, v.ID = enginetest.TenantID, keys.NewID(c.Name, [8]byte{1})
	c.Tenant, c.ActiveKey = v.Tenant, v.ID
	n.Apply(command.CreateContext{Context: c, Version: v})
	return n
}

func TestDeclaredDefaultInheritsNothingFromPlaceholder(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{"description: ours", "derivation: deterministic", "algorithm_policy: {require_quantum_safe: true}"} {
		text := "version: 1\ncontexts: [{name: default, " + fields + "}]\n"
		n, empty := newTenantWithPlaceholder(t), newTenant(t)
		n.expectChanges(n.apply(text), "create context default")
		empty.apply(text)
		if got, want := encode(n.export()), encode(empty.export()); got != want {
			t.Errorf("%s:\n got %s\nwant %s", fields, got, want)
		}
	}
}

func TestExportedPlaceholderPlansNothing(t *testing.T) {
	t.Parallel()
	n := newTenantWithPlaceholder(t)
	n.expectChanges(n.plan(string(n.export().YAML())))
}
