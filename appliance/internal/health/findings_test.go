package health

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/nodes"
)

func TestSinkFindings(t *testing.T) {
	at := time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		name   string
		status sink.Status
		code   string
		detail string
	}{
		{"idle", sink.Status{Name: "siem"}, "", ""},
		{"a short break", sink.Status{Name: "siem", Waiting: 10, Oldest: at.Add(-time.Minute), Failing: at.Add(-time.Minute)}, "", ""},
		{"a long one", sink.Status{Name: "siem", Waiting: 10, Oldest: at.Add(-3 * time.Minute), Failing: at.Add(-3 * time.Minute)}, "audit-sink-behind",
			"The audit sink siem is 10 records behind, the oldest from 2026-12-24 11:57 UTC; delivery has been failing since 2026-12-24 11:57 UTC."},
		{"restarted during an outage", sink.Status{Name: "siem", Waiting: 10, Oldest: at.Add(-3 * time.Minute), Failing: at}, "audit-sink-behind",
			"The audit sink siem is 10 records behind, the oldest from 2026-12-24 11:57 UTC; delivery has been failing since 2026-12-24 12:00 UTC."},
		{"catching up", sink.Status{Name: "siem", Waiting: 10, Oldest: at.Add(-3 * time.Minute)}, "", ""},
		{"too slow", sink.Status{Name: "siem", Waiting: 10, Oldest: at.Add(-time.Hour)}, "audit-sink-behind",
			"The audit sink siem is 10 records behind, the oldest from 2026-12-24 11:00 UTC."},
		{"removed", sink.Status{Name: "siem", Lost: sink.Gap{Records: 5, First: 2, Last: 6}}, "audit-sink-gap",
			"5 audit records (2 to 6) were deleted before sink siem delivered them."},
		{"refused", sink.Status{Name: "siem", Rejected: sink.Gap{Records: 2, First: 5, Last: 90}}, "audit-sink-gap",
			"The collector of sink siem rejected 2 audit records (5 to 90) and received only their sequence numbers and hashes."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			list := SinkFindings([]sink.Status{tt.status}, at)
			if tt.code == "" && len(list) == 0 {
				return
			}
			if len(list) != 1 || list[0].Code != tt.code || list[0].Detail != tt.detail || list[0].NextStep == "" {
				t.Errorf("got findings %+v, want only %v with detail %q and a next step", list, tt.code, tt.detail)
			}
		})
	}
}

// Only a node without other members may describe itself as a single node.
func TestDescribeMembers(t *testing.T) {
	active := &entity.Member{Status: entity.MemberActive}
	single := describeMembers(nil, []*entity.Member{active})
	if got := describeMembers(nil, []*entity.Member{active, {Status: entity.MemberRemoved}}); got != single {
		t.Errorf("with a removed member: %q", got)
	}
	three := []*entity.Member{active, active, active}
	if got := describeMembers(nil, three); !strings.Contains(got, "unknown") {
		t.Errorf("before the first poll: %q", got)
	}
	var catchingUp membership.ClusterStatus
	catchingUp.Quorum.Voters = 1
	if got := describeMembers(&catchingUp, three); got == single {
		t.Errorf("with non-voters: %q", got)
	}
}

func TestDescribeBacklog(t *testing.T) {
	backlog := []nodes.Backlog{{Type: "destruction", Pending: 3, Done: 9}, {Type: "rotation", Pending: 4, Delayed: 2}}
	for n, want := range []string{
		"", " Background tasks: 3 pending.", " Background tasks: 7 pending, including 2 that failed; see this node's log.",
	} {
		if got := DescribeBacklog(backlog[:n]); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
