package manifest

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestExportDeclaresEveryReferencedContext(t *testing.T) {
	s := state{contexts: map[string]wire.Context{
		"orders": {Name: "orders", Transit: &wire.TransitProperties{Type: "ed25519", Derived: true}},
		"old":    {Name: "old", Transit: &wire.TransitProperties{Deleted: true}},
		"unused": {Name: "unused", Transit: &wire.TransitProperties{Deleted: true}},
	}}
	m := Manifest{
		TransitKeys: s.takeTransitKeys(), Contexts: []Context{{Name: "plain"}}, Keys: []Key{{Context: "old"}},
		Policies:     []Policy{{Contexts: []string{"gone", "orders", "plain"}}},
		Applications: []Application{{Grants: []wire.Grant{{Context: "granted"}}}},
	}
	const want = `[[{"name":"orders","type":"ed25519","derived":true}],["gone","granted","old"]]`
	if got := encode([]any{m.TransitKeys, m.undeclaredContexts()}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMissingPrerequisitesAreManual(t *testing.T) {
	n := newTenant(t)
	plan := n.apply(`
deferrable: [approvals, issuers, passkey_roles, resident_key_limit]
contexts: [{name: plain}, {name: orders, rotation_days: 9}]
transit_keys: [{name: orders, type: aes256-gcm96}]
deleted_contexts: [gone]
keys: [{name: signer, context: orders, algorithm: Ed25519, status: disabled}]
policies:
  - {name: both, expression: "true", contexts: [gone, plain]}
  - {name: only, expression: "false", contexts: [orders]}
issuers: [{name: revoked, issuer: "https://ci.example.org", audience: keys, discovery: false}]
applications:
  - name: shop
    grants: [{context: orders, encrypt: true}, {context: plain, encrypt: true}]
    prefix_grants: [{pattern: "ord*", decrypt: true}, {pattern: "shop-*", decrypt: true}]
    signing_grants: [{context: orders}]
    bindings: [{issuer: revoked, subject: job}]
settings:
  destroy_wait_days: 30
  passkey_roles: [owner]
  resident_key_limit: 1000
  approvals: [{act: settings.change, approvers: 3}]
`)
	m := n.export()
	if got := string(m.YAML()); strings.Contains(got, "ord*") || strings.Contains(got, "orders") || len(m.Policies) != 1 ||
		encode(m.Policies[0].Contexts) != `["plain"]` || len(m.Applications[0].grants()) != 2 || m.Settings.DestroyWaitDays != 30 {
		t.Errorf("export:\n%s", got)
	}
	if plan.Count(Manual) != 13 {
		t.Errorf("the plan is %s", encode(plan))
	}
}

func TestIssuerThatMayNotUseDiscoveryIsManual(t *testing.T) {
	n := newTenant(t)
	plan := n.plan(`
deferrable: [issuers]
issuers: [{name: ci, issuer: "https://ci.example.org", audience: keys, discovery: true}]
applications: [{name: shop, bindings: [{issuer: ci, subject: job}]}]
`)
	if err := plan.Apply(t.Context(), func(*Change) {}); err != nil || plan.Count(Manual) != 2 || plan.Count(Done) != 1 {
		t.Errorf("got %v, %s, want 2 manual changes and 1 done", err, encode(plan))
	}
}
