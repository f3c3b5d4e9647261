package manifest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"cryptoserve/api/grantspec"
	"cryptoserve/api/wire"
)

func TestOmissionRemovesNoProtection(t *testing.T) {
	const (
		cards  = "contexts: [{name: cards, %s}]"
		shop   = "applications: [{name: shop, %s}]"
		budget = ", budget: {records: 5, bytes: 9, seconds: 60}"
	)

	// Each text has a verb for the member, which is set, then omitted, and then cleared.
	for field, c := range map[string]struct{ object, text, set, empty string }{
		"grants[0].budget":        {shop, "grants: [{context: cards, decrypt: true%s}]", budget, ", budget: {}"},
		"prefix_grants[0].budget": {shop, `prefix_grants: [{pattern: "c*", decrypt: true%s}]`, budget, ", budget: {}"},
		"grants[0].budget.bytes": {
			shop, "grants: [{context: cards, decrypt: true, budget: {records: 5, seconds: 60%s}}]", ", bytes: 9", ", bytes: 0",
		},
		"prefix_grants[0].max_keys":  {shop, `prefix_grants: [{pattern: "c*", manage: true%s}]`, ", max_keys: 5", ", max_keys: 0"},
		"signing_grants[0].max_keys": {shop, "signing_grants: [{context: cards%s}]", ", max_keys: 5", ", max_keys: 0"},
		"layers.data_identity.pci": {
			cards, "layers: {data_identity: {category: financial, sensitivity: low%s}}", ", pci: true", ", pci: false",
		},
		"algorithm_policy.minimum_bits": {cards, "algorithm_policy: {enforcement: warn%s}", ", minimum_bits: 256", ", minimum_bits: 0"},
		"decrypt_budget.bytes":          {"settings: {%s}", "decrypt_budget: {records: 5, seconds: 60%s}", ", bytes: 9", ", bytes: 0"},
	} {
		t.Run(field, func(t *testing.T) {
			with := func(member string) string { return fmt.Sprintf(c.object, fmt.Sprintf(c.text, member)) }
			n := newTenant(t)
			n.apply("contexts: [{name: cards}]")
			n.apply(with(c.set))
			n.expectChanges(n.plan(string(n.export().YAML())))

			_, err := n.tryPlan(n.owner, with(""))
			problems, _ := errors.AsType[Problems](err)
			_, value, _ := strings.Cut(c.empty, ": ")
			if len(problems) != 1 || !strings.HasSuffix(problems[0].Field, field) || !strings.Contains(problems[0].Message, value) {
				t.Errorf("got %v, want a rejection that names %s and %s", err, field, value)
			}

			if plan := n.apply(with(c.empty)); plan.Count(Done) == 0 {
				t.Errorf("the explicit value changes nothing: %s", encode(plan))
			}
			n.expectChanges(n.plan(with("")))
		})
	}
}

func TestLimitGoesWithItsPermission(t *testing.T) {
	n := newShopTenant(t)
	n.apply(`applications: [{name: shop, grants: [{context: orders, encrypt: true}], prefix_grants: [{pattern: "shop-*", encrypt: true}]}]`)

	if app := n.shop(); app.Grants[0].Decrypt || app.PrefixGrants[0].Manage {
		t.Errorf("got %s, want only encrypt", encode(app))
	}
}

func TestBudgetAddedOutsideIsHeld(t *testing.T) {
	const unlimited = "{contexts: [{name: cards}], applications: [{name: shop, grants: [{context: cards, decrypt: true}]}]}"
	n := newTenant(t)
	n.apply(unlimited)

	limit := editGrant("cards", func(g *grantspec.Spec) { g.Budget = &wire.GrantBudget{Records: 1, Seconds: 60} })
	n.Check(limit(t.Context(), n.owner, n.shop()))
	if plan := n.apply(unlimited); plan.Count(Held) != 1 || n.shop().Grants[0].Budget == nil {
		t.Errorf("got %s, want the grant held back", encode(plan))
	}

	n.force(unlimited)
	if budget := n.shop().Grants[0].Budget; budget != nil {
		t.Errorf("after forcing: got %+v, want no budget", budget)
	}
}
