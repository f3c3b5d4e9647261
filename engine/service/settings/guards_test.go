package settings

import (
	"testing"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

func TestEverySettingDeclaresItsEffects(t *testing.T) {
	for _, k := range clustersettings.Keys {
		if declarations[k.Name] == nil {
			t.Errorf("add %s to declarations", k.Name)
		}
	}
	if len(declarations) != len(clustersettings.Keys) {
		t.Errorf("got %d declarations for %d keys", len(declarations), len(clustersettings.Keys))
	}
}

func TestEffectsUseTheValuesOfEachNode(t *testing.T) {
	next := clustersettings.Values{keyFIPSMode: "disabled", keyTargets: []any{
		map[string]any{"name": "s3", "s3": map[string]any{"bucket": "b"}},
	}}
	node := NodeCheck{Check: clustersettings.Check{
		Before: clustersettings.Values{keyFIPSMode: "enabled", keyAuditArchive: "s3"},
		After:  clustersettings.Values{keyFIPSMode: "disabled", keyAuditArchive: "s3"},
	}}
	operator := &entity.User{Roles: []entity.Role{entity.Operator}}
	if got := effectsOf(nil, nil, next, nil); len(got) != 1 || checkRoles(operator, got) != nil {
		t.Errorf("without the node: got %q, want only the backups", textsOf(got))
	}
	if got := effectsOf(nil, nil, next, []NodeCheck{node}); len(got) != 3 || checkRoles(operator, got) == nil {
		t.Errorf("with the node: got %q, want the backups, the archive and FIPS mode", textsOf(got))
	}
}

func TestReplacingTheMetricsTokenWarnsOfUnreachableNodes(t *testing.T) {
	for key, want := range map[string]int{"metrics.token": 1, "metrics.listen": 1, keyBaseURL: 0} {
		p := &settingsProposal{keys: []string{key}}
		p.Nodes = []NodeCheck{{Name: "one", Checked: true}, {Name: "two"}}
		if p.warnOfOldMetricsAccess(); len(p.Warnings) != want {
			t.Errorf("changing %s gives the warnings %q, want %d", key, p.Warnings, want)
		}
	}
}
