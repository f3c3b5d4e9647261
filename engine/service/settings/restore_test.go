package settings

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
)

// fixedNode is a node that gives a fixed response to every check.
type fixedNode struct {
	SettingsNodes
	overridden []string
	err        error
}

func (r fixedNode) CheckSettings(context.Context, string, clustersettings.Values) (clustersettings.Check, error) {
	return clustersettings.Check{Overridden: r.overridden}, r.err
}

func TestRestoreDetectsProvidersThatLockOutAllOperators(t *testing.T) {
	corp := map[string]any{"name": "corp", "preset": "ldap", "tenant": "default"}
	argon2 := "$argon2id$v=19$m=65536,t=3,p=4$c2FsdHNhbHRzYWx0c2FsdA$" + strings.Repeat("A", 43)
	for name, c := range map[string]struct {
		providers []any
		password  string
		pending   string
		running   algs.Mode
		node      fixedNode
		locked    bool
	}{
		"provider kept":       {providers: []any{corp}},
		"provider removed":    {locked: true},
		"invalid list":        {providers: []any{corp}, node: fixedNode{err: fault.BadField(keyBaseURL, "is required")}, locked: true},
		"node's own list":     {node: fixedNode{overridden: []string{keyProviders}}},
		"password remains":    {password: argon2},
		"FIPS mode in effect": {password: argon2, running: algs.Enabled, locked: true},
		"FIPS mode pending":   {password: argon2, pending: "enabled", locked: true},
	} {
		f := &Service{nodes: new(nodes.Service), config: Config{Nodes: c.node}, fips: algs.Policy{Mode: cmp.Or(c.running, algs.Disabled)}}
		got := f.locksOutOperators(t.Context(), clustersettings.Values{keyProviders: c.providers, keyFIPSMode: c.pending}, entity.LostSettings{
			Operators: []*entity.User{{Issuer: "ldap:corp"}, {Password: c.password}},
			Tenant:    func(string) *entity.Tenant { return &entity.Tenant{Name: "default"} },
		})
		if got != c.locked {
			t.Errorf("%s: got %t, want %t", name, got, c.locked)
		}
	}
}

func TestRestoreReportsAListThatKeepsAnUnstampedElement(t *testing.T) {
	got := omittedParts(clustersettings.Values{"proxies": []any{"a"}, "vault.enabled": true, keyProviders: []any{}},
		clustersettings.Values{"proxies": []any{}}, map[string]bool{"proxies": true, keyProviders: false})
	if !slices.Equal(got, []string{"proxies"}) {
		t.Errorf("the plan lists %v, want only proxies", got)
	}
}

func TestRestoreKeepsTheConsentOfATenantThatTakesAName(t *testing.T) {
	const part = keyProviders + "[corp]"
	provider := func(ca string) clustersettings.Values {
		return clustersettings.Values{keyProviders: []any{map[string]any{"name": "corp", "tenant": "default", "ca": ca}}}
	}
	admitting := func(tenant string) *entity.ClusterSettings {
		return &entity.ClusterSettings{Origins: []entity.SettingOrigin{{Part: part, Admits: tenant}}}
	}
	for name, c := range map[string]struct {
		ca, tenantName, want string
		warnings             int
	}{
		"same entry":            {ca: "a", tenantName: "renamed", want: "restored"},
		"different entry":       {ca: "b", tenantName: "renamed", want: "replacement", warnings: 1},
		"tenant keeps its name": {ca: "a", tenantName: "default", want: "replacement"},
	} {
		in := entity.LostSettings{
			Current: admitting("replacement"), Backup: admitting("restored"),
			Tenant: func(string) *entity.Tenant { return &entity.Tenant{Name: c.tenantName} },
		}
		got, warnings := restoreConsent(nil, in, in.Current, provider(c.ca), provider("a"))
		if got.Origin(part).Admits != c.want || len(warnings) != c.warnings {
			t.Errorf("%s: got %v and the warnings %q, want it to admit %s", name, got.Origins, warnings, c.want)
		}
		if in.Current.Origin(part).Admits != "replacement" {
			t.Errorf("%s: the stored record was modified", name)
		}
	}
}
