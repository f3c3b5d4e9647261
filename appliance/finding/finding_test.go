package finding

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/membership"
)

func TestKindsAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, k := range Kinds {
		if seen[k.Code] {
			t.Errorf("%s is there twice", k.Code)
		}
		seen[k.Code] = true
	}
}

func TestCheckInstalledVersion(t *testing.T) {
	if list := slices.Concat(CheckInstalledVersion("1.0", "1.0"), CheckInstalledVersion("1.0", "")); len(list) > 0 {
		t.Errorf("found %v", list)
	}
	if list := CheckInstalledVersion("1.0", "1.1"); len(list) != 1 || list[0].Detail != "The node is running version 1.0, but 1.1 is installed." {
		t.Errorf("found %v", list)
	}
}

func TestCheckExportable(t *testing.T) {
	list := CheckExportable([]uint32{1, 3})
	if len(list) != 2 || list[0].Urgency() != Notice || CheckExportable(nil) != nil {
		t.Fatalf("found %v", list)
	}
	// Generation 1 cannot be retired, so a rotation does not help.
	if strings.Contains(list[0].NextStep, "rotate-master-key") || !strings.Contains(list[1].NextStep, "rotate-master-key") {
		t.Errorf("only a later generation should be rotated: %v", list)
	}
}

func TestSlowDiskOfADevelopmentNode(t *testing.T) {
	for microseconds, want := range map[int64]int{150_000: 0, 1_500_000: 1} {
		member := membership.MemberInfo{
			Record: &entity.Member{}, Status: &entity.NodeStatus{Reachable: true, LogWrite: microseconds},
		}

		list := CheckCluster(&membership.ClusterStatus{Members: []membership.MemberInfo{member}}, true)
		if len(list) != want {
			t.Errorf("a write of %d µs: got %v, want %d findings", microseconds, list, want)
		}
	}
}

func TestCatchingUpIsNotASlowDisk(t *testing.T) {
	for microseconds, want := range map[int64]int{150_000: 0, 1_500_000: 1} {
		member := membership.MemberInfo{
			Record: &entity.Member{}, Status: &entity.NodeStatus{Reachable: true, LogWrite: microseconds}, JustJoined: true,
		}

		list := CheckCluster(&membership.ClusterStatus{Members: []membership.MemberInfo{member}}, false)
		if len(list) != want {
			t.Errorf("a write of %d µs: got %v, want %d findings", microseconds, list, want)
		}
	}
}

func TestCheckCluster(t *testing.T) {
	cluster := func(voters, healthy int, edit func(*entity.NodeStatus)) *membership.ClusterStatus {
		s := &membership.ClusterStatus{
			Quorum:         membership.Quorum{Voters: voters, Healthy: healthy, Majority: voters/2 + 1},
			FaultTolerance: "2 of 3 nodes are healthy: one more failure stops all requests, including encryption; start or repair node-2, or remove it and add another",
		}
		now := &entity.NodeStatus{ID: "n1", Reachable: true}
		edit(now)
		s.Members = []membership.MemberInfo{{Record: &entity.Member{ID: "n1", Name: "node-1"}, Status: now}, {Record: &entity.Member{ID: "n2"}}}
		return s
	}
	healthyDetail := func(*entity.NodeStatus) {}
	for _, tt := range []struct {
		name string
		s    *membership.ClusterStatus
		want string // code, then texts that detail and next step contain
	}{
		{"all is well", cluster(3, 3, healthyDetail), ""},
		{"a cluster of one", cluster(1, 1, healthyDetail), ""},
		{"one of three away", cluster(3, 2, healthyDetail), "no-spare-node|one more failure stops all requests, including encryption.|Start or repair node-2"},
		{"two of three away", cluster(3, 1, healthyDetail), "no-majority||"},
		{"a clock ahead", cluster(3, 3, func(n *entity.NodeStatus) { n.Skew = 1500 }), "clock-skew|node-1 by 1.5s|chrony"},
		{"a clock behind", cluster(3, 3, func(n *entity.NodeStatus) { n.Skew = -90_000 }), "clock-skew|node-1 by -1m30s|chrony"},
		{"a clock nearly right", cluster(3, 3, func(n *entity.NodeStatus) { n.Skew = -1000 }), ""},
		{"a slow disk", cluster(3, 3, func(n *entity.NodeStatus) { n.LogWrite = 70_000 }), "slow-disk|node-1 took 70ms|disk"},
		{"a node that does not answer", cluster(3, 3, func(n *entity.NodeStatus) { n.Reachable, n.LogWrite = false, 70_000 }), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			list := CheckCluster(tt.s, false)
			if tt.want == "" {
				if len(list) > 0 {
					t.Errorf("found %v", list)
				}
				return
			}
			want := strings.Split(tt.want, "|")
			if len(list) != 1 || list[0].Code != want[0] || !strings.Contains(list[0].Detail, want[1]) || !strings.Contains(list[0].NextStep, want[2]) {
				t.Errorf("found %q, want %q", list, tt.want)
			}
		})
	}
}

func TestSort(t *testing.T) {
	list := []Finding{
		{Code: "one-owner"}, {Code: "slow-disk"}, {Code: "backup-late"}, {Code: "hsm-unavailable"},
		{Code: "keys-not-backed-up"}, {Code: "unheard-of"}, {Code: "backup-unscheduled"},
	}
	Sort(list)
	var got []string
	for _, f := range list {
		got = append(got, f.Code)
	}
	const wantOrder = "hsm-unavailable unheard-of keys-not-backed-up backup-late slow-disk backup-unscheduled one-owner"
	if s := strings.Join(got, " "); s != wantOrder {
		t.Errorf("got order %q, want %q", s, wantOrder)
	}
}

func TestSummary(t *testing.T) {
	late, owner, token := Finding{Code: "backup-late", Detail: "It is late."}, Finding{Code: "one-owner"}, Finding{Code: "hsm-unavailable", Detail: "It is away."}
	for _, tt := range []struct {
		list []Finding
		want string
	}{
		{nil, "Healthy. 3 nodes serve."},
		{[]Finding{owner}, "Healthy. 3 nodes serve. Notices: 1."},
		{[]Finding{late, owner}, "It is late."},
		{[]Finding{token, late, owner}, "It is away. This is the most urgent of 2 problems."},
	} {
		if got := Summary(tt.list, "3 nodes serve."); got != tt.want {
			t.Errorf("%q, want %q", got, tt.want)
		}
	}
}

func TestCheckAuditSinks(t *testing.T) {
	if list := slices.Concat(CheckAuditSinks(1, false), CheckAuditSinks(0, true)); len(list) > 0 {
		t.Errorf("found %v", list)
	}
	if list := CheckAuditSinks(0, false); len(list) != 1 || list[0].Urgency() != Notice {
		t.Errorf("found %v", list)
	}
}

func TestCheckUnstableStores(t *testing.T) {
	if list := CheckUnstableStores(1); len(list) != 1 || list[0].Urgency() != Ticket || CheckUnstableStores(0) != nil {
		t.Errorf("found %v", list)
	}
}
