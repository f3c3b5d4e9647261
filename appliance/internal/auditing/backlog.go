package auditing

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/service/nodes"
)

// The kinds of background work that audit records cause. The names are metric labels.
const (
	workIndexing    = "indexing"
	workCompression = "compression"
	workRetention   = "retention"
	workArchiving   = "archiving"
	workForwarding  = "forwarding"
	workCosigning   = "cosigning"
)

const (
	maintenanceCheckInterval = time.Minute
	// A segment is overdue audit.MaxLag after it became due. Downtime or a shorter period makes segments overdue
	// immediately, so the work is reported only after overdueChecks consecutive checks.
	overdueChecks = 5
	// Work also counts as overdue once its task has taken no step for more than inactiveChecks checks.
	inactiveChecks = 10
)

// Backlogs returns the number of records that await each kind of work.
func Backlogs(log *audit.Log, archive *Archive, sinks *Sinks, signer *Signer) map[string]uint64 {
	durable := log.Status().Durable
	records := map[string]uint64{
		workArchiving:  archive.backlog(),
		workForwarding: sinks.backlog(),
		workCosigning:  durable - min(signer.lastCosigned(), durable),
	}
	for work, pending := range pendingByWork(log.Backlog()) {
		records[work] = pending.Records
	}
	return records
}

func pendingByWork(b audit.Backlog) map[string]audit.Pending {
	return map[string]audit.Pending{workIndexing: b.Index, workCompression: b.Compress, workRetention: b.Remove}
}

func (a *Archive) backlog() uint64 {
	a.mu.Lock()
	t := a.current
	a.mu.Unlock()

	if t == nil {
		return 0
	}
	return t.writer.Backlog()
}

func (s *Sinks) backlog() (records uint64) {
	for _, status := range s.Status() {
		records = max(records, status.Waiting)
	}
	return records
}

// lastCosigned returns the last cosigned record. After a start, the cluster's checkpoint serves until there is a new one.
func (s *Signer) lastCosigned() uint64 {
	if opened := s.notary.Load(); opened != nil && opened.Newest() != nil {
		return opened.LastCosigned()
	}
	if l := s.recordedLog(); l != nil {
		return signedUpTo(l)
	}
	return 0
}

// Maintenance tracks whether indexing, compression and retention keep up. Its zero value reports nothing. It is safe for
// concurrent use.
type Maintenance struct {
	mu       sync.Mutex
	overdue  map[string]int    // consecutive checks with an overdue segment, by kind of work
	inactive map[string]int    // consecutive checks without a step
	steps    map[string]uint64 // at the last check
}

// Watch checks the log's backlog until ctx is canceled.
func (m *Maintenance) Watch(ctx context.Context, log *audit.Log) {
	tick := time.NewTicker(maintenanceCheckInterval)
	defer tick.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			m.observeActivity(log.Activity())
			m.observe(log.Backlog(), host.Now())
		}
	}
}

// observeActivity detects a hung task, which cannot measure its own backlog.
func (m *Maintenance) observeActivity(a audit.Activity) {
	m.mu.Lock()
	defer m.mu.Unlock()

	steps := map[string]uint64{workIndexing: a.Index, workCompression: a.Retention, workRetention: a.Retention}
	inactive := map[string]int{}
	for work, count := range steps {
		if count == m.steps[work] {
			inactive[work] = m.inactive[work] + 1
		}
	}
	m.steps = steps
	m.inactive = inactive
}

func (m *Maintenance) observe(backlog audit.Backlog, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	overdue := map[string]int{}
	for work, pending := range pendingByWork(backlog) {
		late := pending.Segments > 0 && now.Sub(pending.Since) > audit.MaxLag
		if late || m.inactive[work] > inactiveChecks {
			overdue[work] = m.overdue[work] + 1
		}
	}
	m.overdue = overdue
}

// behind returns the kinds of work that do not keep up, in alphabetical order.
func (m *Maintenance) behind() []string {
	m.mu.Lock()
	defer m.mu.Unlock()

	kinds := slices.Sorted(maps.Keys(m.overdue))
	return slices.DeleteFunc(kinds, func(work string) bool { return m.overdue[work] < overdueChecks })
}

// Finding returns the finding for work that does not keep up, or nil.
func (m *Maintenance) Finding() *nodes.Problem {
	behind := m.behind()
	if len(behind) == 0 {
		return nil
	}

	return &nodes.Problem{
		Code:   "audit-maintenance-behind",
		Detail: "Background work on the audit log is behind: " + strings.Join(behind, ", ") + ".",
		NextStep: "Check the node's log for audit errors. If there are none, add CPUs, use a faster audit disk or " +
			"spread the requests over more nodes.",
	}
}

// lag returns the reported backlogs that keep disk space in use. Sinks do not count, because a nearly full disk
// overrides them.
func (m *Maintenance) lag(archive *Archive, now time.Time) audit.Lag {
	behind := m.behind()
	return audit.Lag{
		Compression: slices.Contains(behind, workCompression),
		Removal:     slices.Contains(behind, workRetention) || archive.Finding(now) != nil,
	}
}
