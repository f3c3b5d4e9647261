package wire

import (
	"strings"
	"testing"
)

func TestOnlyACheckedChangeIsValid(t *testing.T) {
	probed := func(result string) NodeSettingsCheck {
		return NodeSettingsCheck{Checked: true, Probes: []SettingProbe{{Result: result}}}
	}
	for name, c := range map[string]struct {
		nodes []NodeSettingsCheck
		want  string
	}{
		"passed":      {[]NodeSettingsCheck{probed("passed")}, "is valid"},
		"failed":      {[]NodeSettingsCheck{probed("not-checked"), probed("failed")}, "failed a check"},
		"skipped":     {[]NodeSettingsCheck{probed("passed"), probed("not-checked")}, "not fully checked"},
		"unreachable": {[]NodeSettingsCheck{probed("passed"), {}}, "not fully checked"},
	} {
		change := ClusterSettingsChange{Outcome: "planned", Nodes: c.nodes}
		if got := change.Summary(); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
