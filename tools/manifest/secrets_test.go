package manifest

import (
	"strings"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/directory"
)

func TestKMIPStoresAndClientsAreLeftAlone(t *testing.T) {
	n := newTenant(t)
	n.apply("secret_stores: [{name: kv}]\napplications: [{name: shop}]")
	before := encode(n.export())
	n.AddKMIPObject("array", "id-1", enginetest.KMIPKey())
	_, err := n.Engine.CreateApplication(t.Context(), n.Call(), iam.ApplicationSpec{
		Name: "array", SecretGrants: []directory.SecretGrant{{Store: "array", Path: "*", Read: true}},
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
