package finding

import (
	"slices"
	"testing"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/membership"
)

func TestStandbyFindings(t *testing.T) {
	type status = entity.NodeStatus
	behind, keys := []string{"standby-behind"}, []string{"standby-keys-missing"}
	for name, c := range map[string]struct {
		status      status
		generations []uint32
		want        []string
	}{
		"current":     {status{Reachable: true, Healthy: true, LagKnown: true, LagMillis: 900}, nil, nil},
		"slow disk":   {status{Reachable: true, Healthy: true, LogWrite: 900_000}, nil, nil},
		"lagging":     {status{Reachable: true, Healthy: true, LagKnown: true, LagMillis: 31_000}, nil, behind},
		"unhealthy":   {status{Reachable: true}, nil, behind},
		"unreachable": {status{}, nil, behind},
		"master key":  {status{Reachable: true}, []uint32{2}, keys},
		"resident":    {status{Reachable: true, Healthy: true, UnusableKeys: 1}, nil, keys},
	} {
		var codes []string
		for _, f := range CheckCluster(&membership.ClusterStatus{Members: []membership.MemberInfo{
			{Record: &entity.Member{Standby: true}, Status: &c.status, MissingGenerations: c.generations},
			{Record: &entity.Member{Standby: true, Status: entity.MemberRemoved}},
		}}, false) {
			codes = append(codes, f.Code)
		}
		if !slices.Equal(codes, c.want) {
			t.Errorf("%s: found %v, want %v", name, codes, c.want)
		}
	}
}
