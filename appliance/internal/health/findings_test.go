package health

import (
	"testing"
	"time"

	"cryptoserve/engine/audit/sink"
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
			"The audit sink siem is 10 records behind, the oldest of 2026-12-24 11:57 UTC; its collector has taken nothing since 2026-12-24 11:57 UTC."},
		{"too slow", sink.Status{Name: "siem", Waiting: 10, Oldest: at.Add(-time.Hour)}, "audit-sink-behind",
			"The audit sink siem is 10 records behind, the oldest of 2026-12-24 11:00 UTC."},
		{"removed", sink.Status{Name: "siem", Lost: sink.Gap{Records: 5, First: 2, Last: 6}}, "audit-sink-gap",
			"5 audit records, from 2 to 6, were removed before the sink siem had sent them."},
		{"refused", sink.Status{Name: "siem", Rejected: sink.Gap{Records: 2, First: 5, Last: 90}}, "audit-sink-gap",
			"The collector of the sink siem refused 2 audit records, from 5 to 90, and has only their numbers and hashes."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			list := SinkFindings([]sink.Status{tt.status}, at)
			if tt.code == "" && len(list) == 0 {
				return
			}
			if len(list) != 1 || list[0].Code != tt.code || list[0].Detail != tt.detail || list[0].NextStep == "" {
				t.Errorf("got %+v", list)
			}
		})
	}
}
