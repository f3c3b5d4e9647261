package manifest

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
)

func TestKMIPStoresAndClientsAreLeftAlone(t *testing.T) {
	n := newTenant(t)
	n.apply("secret_stores: [{name: kv}]\napplications: [{name: shop}]")
	before := encode(n.export())
	n.AddKMIPObject("array", "id-1", enginetest.KMIPKey())
	_, err := n.Engine.Applications.CreateApplication(t.Context(), n.Call(), applications.ApplicationSpec{
		Name: "array", SecretGrants: []entity.SecretGrant{{Store: "array", Path: "*", Read: true}},
	})
	n.Check(err)
	m, warnings, err := Export(t.Context(), n.owner)
	n.Check(err)
	if encode(m) != before || len(warnings) != 1 || !strings.Contains(warnings[0], "1 KMIP store(s) and 1 application(s)") {
		t.Errorf("warnings %q, export:\n%s", warnings, m.YAML())
	}
	n.expectChanges(n.plan(string(m.YAML())))
	n.expectChanges(n.apply("applications: [{name: array, team: storage}]"), "update application array")
	n.expectChanges(n.plan("applications: [{name: array, secret_grants: [{store: array, path: '*', read: true}]}]"))
	for text, want := range map[string]string{
		"secret_stores: [{name: array}]": "is a KMIP store",
		"applications: [{name: shop, secret_grants: [{store: array, path: id-1, read: true}]}]": "grant array/*",
	} {
		if _, err := n.tryPlan(n.owner, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestPlanRejectsWhatNeedsAnApprovedEnrollment(t *testing.T) {
	n := newTenant(t)
	n.AddKMIPObject("array", "id-1", enginetest.KMIPKey())
	const read = "secret_grants: [{store: array, path: '*', read: true}]"
	n.apply("secret_stores: [{name: kv}]\napplications: [{name: shop}, {name: reader, " + read + "}, {name: retired, status: disabled, " + read + "}]")
	n.apply("settings: {approvals: [{act: kmip-client.enroll, approvers: 1}, {act: settings.change, approvers: 1}]}")
	for entry, field := range map[string]string{
		"name: new, " + read: "secret_grants", "name: shop, " + read: "secret_grants", "name: retired, status: active": "status",
		"name: reader, secret_grants: [{store: array, path: '*', read: true, write: true}]": "secret_grants",
	} {
		_, err := n.tryPlan(n.owner, "applications: [{"+entry+"}]")
		problems, _ := errors.AsType[Problems](err)
		hasField := slices.ContainsFunc(problems, func(p Problem) bool { return p.Field == "applications[0]."+field })
		if !hasField || !strings.Contains(err.Error(), "kmip enroll") {
			t.Errorf("%s: got %v, want an error naming applications[0].%s and kmip enroll", entry, err, field)
		}
	}
	n.apply("applications: [{name: reader, team: storage, " + read + "}, {name: retired, status: active, secret_grants: []}, " +
		"{name: shop, secret_grants: [{store: kv, path: '*', read: true}]}]")
}

func TestNestedAndUnversionedStores(t *testing.T) {
	n := newTenant(t)
	n.apply("secret_stores: [{name: team/kv, kv_version: 1}]\napplications: [{name: shop}]")
	n.apply("applications: [{name: shop, secret_grants: [{store: team/kv, path: 'a/*', read: true}]}]")
	exported := string(n.export().YAML())
	if !strings.Contains(exported, "kv_version: 1") || !strings.Contains(exported, "store: team/kv") {
		t.Errorf("export:\n%s", exported)
	}
	n.expectChanges(n.plan(exported))
	for stores, want := range map[string]string{
		"{name: team/kv, kv_version: 2}": "cannot be changed", "{name: a, kv_version: 3}": "1 or 2",
		"{name: team}": "overlaps", "{name: a}, {name: a/b}": "overlaps",
	} {
		if _, err := n.tryPlan(n.owner, "secret_stores: ["+stores+"]"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", stores, err, want)
		}
	}
}

func TestVaultPolicyPaths(t *testing.T) {
	n := newTenant(t)
	plan := n.apply("secret_stores: [{name: kv}, {name: old, kv_version: 1}]\napplications: [{name: shop, secret_grants: " +
		"[{store: kv, path: 'data/a/*', read: true}, {store: old, path: 'data/a/*', read: true}]}]")
	stored, err := n.owner.Applications(t.Context())
	n.Check(err)
	i := slices.IndexFunc(stored, func(a wire.Application) bool { return a.Name == "shop" })
	shop, err := n.owner.Application(t.Context(), stored[i].ID)
	n.Check(err)
	for _, warnings := range [][]string{plan.Warnings, shop.Warnings} {
		if len(warnings) != 1 || !strings.Contains(warnings[0], `"kv/a/*"`) || shop.SecretGrants[0].Path != "data/a/*" {
			t.Errorf("got %q for %v, want one warning and the literal path", warnings, shop.SecretGrants)
		}
	}
	for _, grant := range []string{
		"grants: [{context: transit/encrypt/orders, encrypt: true}]",
		"prefix_grants: [{pattern: 'transit/keys/orders*', manage: true}]",
		"secret_grants: [{store: transit, path: decrypt/orders, read: true}]",
	} {
		_, err := n.tryPlan(n.owner, "applications: [{name: shop, "+grant+"}]")
		if err == nil || !strings.Contains(err.Error(), `as "orders`) {
			t.Errorf("%s: got %v, want the right form", grant, err)
		}
	}
}
