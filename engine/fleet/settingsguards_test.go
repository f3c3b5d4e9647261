package fleet

import (
	"testing"

	"cryptoserve/engine/record/clustersettings"
)

func TestReplacingTheMetricsTokenWarnsOfUnreachableNodes(t *testing.T) {
	for key, want := range map[string]int{keyMetricsToken: 1, keyMetricsListen: 1, keyBaseURL: 0} {
		p := &settingsProposal{before: clustersettings.Values{keyMetricsToken: "old"}, keys: []string{key}}
		p.Nodes = []NodeCheck{{Name: "one", Checked: true}, {Name: "two"}}
		if p.warnOfOldMetricsAccess(); len(p.Warnings) != want {
			t.Errorf("changing %s gives the warnings %q, want %d", key, p.Warnings, want)
		}
	}
}
