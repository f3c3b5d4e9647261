package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sys/deadline"
)

const (
	checkTimeout = 10 * time.Minute // for one check of the targets, which may read a whole backup
	// maxCheckReads is the maximum number of backups that one check reads, newest first, to find a retrievable one.
	maxCheckReads = 3
	// A status request can start a check of the backup targets. refreshInterval is the minimum time between two such
	// checks, and refreshWait is how long the request waits for the result.
	refreshInterval = time.Second
	refreshWait     = time.Second
)

// checkResult is the result of this node's most recent check of the backup targets. It is immutable.
type checkResult struct {
	expected *entity.BackupRun // the latest backup according to the recorded runs
	problem  error             // why the expected backup cannot be retrieved
	latest   *entity.BackupRun // the latest backup that can be retrieved; nil if there is none
	keys     keys.Inventory    // the keys in the latest retrievable backup
	// skipped is set if only other nodes can reach the backup target. onHost is set if the target is a directory on
	// this host's own disk.
	skipped, onHost bool
	// unchecked is the number of older backups that remained when the check reached maxCheckReads.
	unchecked int
}

// fileVersion is the cache key for the result of reading a backup. It identifies the file and the conditions under
// which it was read. The file is read again only if one of the fields changes.
type fileVersion struct {
	name            string
	bytes, modified int64
	generations     string // master key generations in the HSM
	goneKeys        int
	failedRehearsal string
}

// readResult is the outcome of reading a backup.
type readResult struct {
	keys keys.Inventory
	err  error
}

// writtenBackup describes a backup that this node has just written. The next check does not need to read it back.
type writtenBackup struct {
	name  string
	bytes int64
	keys  keys.Inventory
}

// backupChecker verifies that the latest recorded backup can be retrieved from its target.
type backupChecker struct {
	result  atomic.Pointer[checkResult]
	written atomic.Pointer[writtenBackup]

	oldShares atomic.Pointer[oldShareSearch]

	running chan struct{} // semaphore, held while a check runs
	read    map[fileVersion]readResult

	mu        sync.Mutex
	refreshed time.Time     // when RefreshBackupStatus last started a check
	refresh   chan struct{} // closed when that check has finished
}

// expectedBackups returns the records of the successful backup runs, newest first. Their backups should be retrievable.
// If a schedule is active, only runs that used the schedule's target or a drill's are included. Backups that this
// cluster was restored from come last.
func (s *Service) expectedBackups() []*entity.BackupRun {
	var created, restored []*entity.BackupRun
	schedule := s.activeSchedule()
	for _, r := range slices.Backward(s.store.View().BackupRuns()) {
		switch {
		case !r.Succeeded() || r.Rehearse || !s.countsFor(schedule, r):
		case r.Restore:
			restored = append(restored, r)
		default:
			created = append(created, r)
		}
	}
	return append(created, restored...)
}

// countsFor reports whether a run used the schedule's target or a drill's. Without a schedule, every run counts.
func (s *Service) countsFor(schedule *entity.BackupSchedule, r *entity.BackupRun) bool {
	return schedule == nil || r.Target == schedule.Target || s.inDrill() && r.Target == s.config.Drill.Name
}

// RefreshBackupStatus checks the backup targets now, so that a status request does not have to rely on the last
// periodic check. It waits at most refreshWait. A check that takes longer continues in the background.
func (s *Service) RefreshBackupStatus() {
	defer s.waitForSurvey(s.startSurvey(refreshInterval), refreshWait)
	if len(s.expectedBackups()) == 0 {
		return
	}
	c := &s.checker
	c.mu.Lock()
	if c.refresh == nil || isClosed(c.refresh) && time.Since(c.refreshed) >= refreshInterval {
		done := make(chan struct{})
		c.refresh, c.refreshed = done, time.Now()
		s.base.InBackground(func() {
			defer close(done)
			s.checkBackups(s.runs.ctx, checkTimeout)
		})
	}
	done := c.refresh
	wait := s.base.Timeout(refreshWait) - time.Since(c.refreshed)
	c.mu.Unlock()
	select {
	case <-done:
	case <-time.After(wait):
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// checkBackups finds the latest retrievable backup and records which keys it contains.
func (s *Service) checkBackups(ctx context.Context, limit time.Duration) {
	if s.config.Archive == nil {
		return
	}
	withTimeout := deadline.WithTimeout
	if limit < checkTimeout { // a request is waiting, and the periodic check will do the rest
		withTimeout = context.WithTimeout
	}
	ctx, cancel := withTimeout(ctx, limit)
	defer cancel()
	c := &s.checker
	select {
	case c.running <- struct{}{}:
		defer func() { <-c.running }()
	case <-ctx.Done():
		return
	}
	p := &checkPass{f: s, listed: map[string]listing{}, read: map[fileVersion]readResult{}}
	p.remoteTargets = sync.OnceValue(func() []BackupTarget { return s.remoteTargets(ctx) })
	defer p.findOldShareBackups(ctx)
	result, err := p.run(ctx)
	if err != nil || s.runs.ctx.Err() != nil || ctx.Err() != nil && limit < checkTimeout {
		return // the check was inconclusive; an HSM outage or a missing master key is reported separately
	}
	c.read = p.read
	if before := c.result.Swap(result); result.problem != nil && (before == nil || before.problem == nil) {
		s.log.Error("failed to retrieve latest backup", "backup", result.expected.Backup,
			"target", result.expected.Target, "error", result.problem)
	}
}

// checkPass holds the state of a single check, so that each target is listed at most once.
type checkPass struct {
	f             *Service
	remoteTargets func() []BackupTarget
	listed        map[string]listing
	read          map[fileVersion]readResult
	reads         int
}

type listing struct {
	items  []backupfile.Item
	onHost bool
	err    error
}

var (
	errBackupMissing = errors.New("the backup file was deleted, moved or hidden by a delete marker")
	errOtherTarget   = errors.New("the backup target is configured only on other nodes")
)

func (p *checkPass) run(ctx context.Context) (*checkResult, error) {
	result := &checkResult{}
	expected := p.f.expectedBackups()
	awaitsKey := p.f.awaitsMasterKey() // first, because the key may arrive during a read
	for i, run := range expected {
		found, err := p.retrieve(ctx, run)
		keyNotReceived := awaitsKey && errors.Is(err, backupfile.ErrWrongKey)
		if errors.Is(err, fault.HSMUnavailable) || keyNotReceived {
			return nil, err
		}
		if result.expected == nil {
			result.expected, result.onHost = run, p.listed[run.Target].onHost
			if result.skipped = errors.Is(err, errOtherTarget); result.skipped {
				break
			}
			if !run.Restore { // a backup used for a restore may never have been in a target
				result.problem = err
			}
		}
		if err == nil {
			result.latest, result.keys = run, found
			break
		}
		if p.reads >= maxCheckReads {
			result.unchecked = len(expected) - i - 1
			break
		}
	}
	return result, nil
}

// retrieve returns the inventory of keys in the backup of the given run. It looks in this node's target first, and then
// in the backup directory of the node that wrote the backup.
func (p *checkPass) retrieve(ctx context.Context, run *entity.BackupRun) (keys.Inventory, error) {
	var failed error
	own, err := p.f.target(run.Target)
	known := err == nil
	if known {
		l := p.list(ctx, own)
		if i := indexOf(l.items, run.Backup); i >= 0 {
			return p.open(ctx, own, l.items[i])
		}
		failed = l.err
	}
	if !known && p.f.targetsPending() { // as right after a start
		return nil, errOtherTarget
	}

	writer := p.f.store.View().Member(run.Node)
	if run.Node == p.f.nodes.ID || writer == nil || writer.Status != entity.MemberActive {
		return nil, cmp.Or(failed, errBackupMissing)
	}
	for _, t := range p.remoteTargets() {
		switch {
		case t.Node != run.Node || t.Name != "" && t.Name != run.Target:
		case t.Problem != "":
			return nil, cmp.Or(failed, fmt.Errorf("cannot check the backup on node %s, which wrote it: %s", writer.Name, t.Problem))
		default:
			known = true
			items, _ := t.Storage.List(ctx) // returns the node's cached listing
			if i := indexOf(items, run.Backup); i >= 0 {
				return p.open(ctx, &t, items[i])
			}
		}
	}
	if !known {
		return nil, errOtherTarget
	}
	return nil, cmp.Or(failed, errBackupMissing)
}

func indexOf(items []backupfile.Item, id string) int {
	name := backupfile.FileName(id)
	return slices.IndexFunc(items, func(item backupfile.Item) bool { return item.Name == name })
}

// list returns the backups in a target.
func (p *checkPass) list(ctx context.Context, t *BackupTarget) listing {
	if _, ok := p.listed[t.Name]; !ok {
		p.listed[t.Name] = listNow(ctx, t)
	}
	return p.listed[t.Name]
}

func listNow(ctx context.Context, t *BackupTarget) listing {
	items, err := t.Storage.List(ctx)
	d, isDirectory := forReading(t.Storage).(*backupfile.Directory)
	if !isDirectory || err != nil {
		return listing{items: items, err: err}
	}
	mounted, err := d.Mounted(ctx)
	if err != nil {
		return listing{err: err}
	}
	return listing{items: items, onHost: !mounted}
}

// open returns the keys in a backup. It reads and authenticates the whole file unless the result is cached.
func (p *checkPass) open(ctx context.Context, t *BackupTarget, item backupfile.Item) (keys.Inventory, error) {
	f, id := p.f, backupfile.IDOf(item.Name)
	version := fileVersion{item.Name, item.Bytes, item.Modified.UnixNano(), fmt.Sprint(f.keys.Held()), len(f.goneKeys()), ""}
	if r := rehearsalOf(f.store.View().BackupRuns(), id); r != nil && !r.Succeeded() {
		version.failedRehearsal = r.ID
	}
	found, cached := f.checker.read[version]
	if w := f.checker.written.Load(); w != nil && w.name == item.Name {
		if f.checker.written.CompareAndSwap(w, nil); w.bytes == item.Bytes {
			found, cached = readResult{keys: w.keys}, true
		}
	}
	if !cached {
		found.keys, found.err = f.readKeys(ctx, t, id)
	}
	if p.reads++; found.err == nil || unusable(found.err) || errors.Is(found.err, backupfile.ErrWrongKey) {
		p.read[version] = found
	}
	return found.keys, found.err
}

// unusable reports whether err means that a backup is lost, as opposed to temporarily unreachable.
func unusable(err error) bool {
	return slices.ContainsFunc([]error{errBackupMissing, backupfile.ErrNoTarget, backupfile.ErrDamaged, backupfile.ErrNotBackup},
		func(target error) bool { return errors.Is(err, target) })
}

func (s *Service) readKeys(ctx context.Context, t *BackupTarget, id string) (keys.Inventory, error) {
	sealing, err := s.backupKeys(ctx)
	if err != nil {
		return nil, fault.Wrap(fault.HSMUnavailable, opBackup, "the backup keys are unavailable", err)
	}
	defer destroyAll(sealing)

	inventory, needed, err := s.readContents(ctx, t, id, sealing)
	if err != nil {
		return nil, err
	}
	if err := firstNeeded(s.goneKeys(), needed); err != nil {
		return nil, err
	}
	return inventory, nil
}
