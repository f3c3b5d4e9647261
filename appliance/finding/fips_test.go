package finding

import (
	"strings"
	"testing"

	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/nodes"
)

func TestFIPSFindingsAreNotHealthy(t *testing.T) {
	mixed := &membership.ClusterStatus{Notices: []nodes.Notice{{Code: "one-owner"}, {Code: membership.FIPSMismatch, Detail: "a is enabled"}}}
	for want, list := range map[string][]Finding{
		"Healthy.":              CheckFIPS(map[string]int{}),
		"(context: 4, user: 1)": CheckFIPS(map[string]int{"user": 1, "context": 4}),
		"a is enabled":          CheckCluster(mixed, false),
	} {
		if got := Summary(list, ""); !strings.Contains(got, want) || len(list) > 1 {
			t.Errorf("%q from %v, want %q", got, list, want)
		}
	}
}
