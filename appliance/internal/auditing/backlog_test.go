package auditing

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/appliance/internal/health"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/service/nodes"
)

// monitors holds everything that reports a backlog.
type monitors struct {
	maintenance Maintenance
	archive     Archive
	stalls      stallTracker
}

// check returns the findings if one kind of work has reached the records from the given time, and the others are current.
func (m *monitors) check(work string, reached, now time.Time) (codes string) {
	at := func(kind string) time.Time {
		if kind == work {
			return reached
		}
		return now
	}
	pending := func(kind string) audit.Pending { return audit.Pending{Segments: 1, Since: at(kind)} }

	m.maintenance.observe(audit.Backlog{
		Index: pending(workIndexing), Compress: pending(workCompression), Remove: pending(workRetention),
	}, now)
	m.archive.current = &archiveTarget{caughtUp: at(workArchiving)}
	m.archive.current.Storage = &backupfile.Directory{}
	unsigned := m.stalls.observe(now, map[string]progress{"a": {uint64(now.Unix()), uint64(at(workCosigning).Unix())}})

	found := []*nodes.Problem{m.maintenance.Finding(), m.archive.Finding(now), new(Signer).describeUnsigned(unsigned)}
	found = append(found, health.SinkFindings([]sink.Status{{Oldest: at(workForwarding)}}, now)...)
	for _, p := range found {
		if p != nil {
			codes += p.Code
		}
	}
	return codes
}

func TestInvariant23GrowingBacklogIsReported(t *testing.T) {
	for work, want := range map[string]struct {
		code string
		lag  audit.Lag
	}{
		workIndexing:    {code: "audit-maintenance-behind"},
		workCompression: {"audit-maintenance-behind", audit.Lag{Compression: true}},
		workRetention:   {"audit-maintenance-behind", audit.Lag{Removal: true}},
		workArchiving:   {"audit-archive-behind", audit.Lag{Removal: true}},
		workForwarding:  {code: "audit-sink-behind"},
		workCosigning:   {code: "audit-log-unsigned"},
	} {
		t.Run(work, func(t *testing.T) {
			m := &monitors{stalls: stallTracker{}}
			now, got := time.Now(), ""
			for range 60 {
				now = now.Add(time.Minute)
				if got = m.check(work, now.Add(-time.Minute), now); got != "" {
					t.Fatalf("got %s for a small, steady backlog, want no finding", got)
				}
			}

			// The work advances every minute, at half of the log's rate.
			reached := now
			for range 40 {
				now, reached = now.Add(time.Minute), reached.Add(time.Minute/2)
				got = m.check(work, reached, now)
			}
			if got != want.code {
				t.Errorf("got %q for a growing backlog, want %s", got, want.code)
			}
			if p := m.maintenance.Finding(); p != nil && !strings.Contains(p.Detail, work) {
				t.Errorf("%q does not name the work", p.Detail)
			}
			if lag := m.maintenance.lag(&m.archive, now); lag != want.lag {
				t.Errorf("the disk forecast gets %+v, want %+v", lag, want.lag)
			}

			if got = m.check(work, now, now); got != "" {
				t.Errorf("got %s after catching up, want no finding", got)
			}
		})
	}
}

func TestMaintenanceMayCatchUpAfterDowntime(t *testing.T) {
	var m Maintenance
	now := time.Now()
	m.observe(audit.Backlog{Remove: audit.Pending{Segments: 9, Since: now.AddDate(0, -1, 0)}}, now)
	if p := m.Finding(); p != nil {
		t.Errorf("got %q after one check, want no finding", p.Detail)
	}
}

func TestHungMaintenanceIsReported(t *testing.T) {
	var m Maintenance
	var total audit.Activity
	for _, phase := range []struct {
		steps audit.Activity // per check
		want  string
	}{
		{audit.Activity{Retention: 1}, "indexing"},
		{audit.Activity{Index: 1}, "compression retention"},
		{audit.Activity{Index: 1, Retention: 1}, ""},
	} {
		for range inactiveChecks + overdueChecks {
			total.Index += phase.steps.Index
			total.Retention += phase.steps.Retention
			m.observeActivity(total)
			m.observe(audit.Backlog{}, time.Now())
		}

		if got := strings.Join(m.behind(), " "); got != phase.want {
			t.Errorf("steps %+v: got %q, want %q", phase.steps, got, phase.want)
		}
	}
}
