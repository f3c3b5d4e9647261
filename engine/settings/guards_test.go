package settings

import "testing"

func TestReplacingTheMetricsTokenWarnsOfUnreachableNodes(t *testing.T) {
	for key, want := range map[string]int{"metrics.token": 1, "metrics.listen": 1, keyBaseURL: 0} {
		p := &settingsProposal{keys: []string{key}}
		p.Nodes = []NodeCheck{{Name: "one", Checked: true}, {Name: "two"}}
		if p.warnOfOldMetricsAccess(); len(p.Warnings) != want {
			t.Errorf("changing %s gives the warnings %q, want %d", key, p.Warnings, want)
		}
	}
}
