package periodic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// Erasing destroyed keys from disk rewrites the whole snapshot. A node does so at most once per interval, which is a
// minute for every recordsPerPurgeMinute records, up to maxPurgeInterval.
const (
	recordsPerPurgeMinute = 50_000
	maxPurgeInterval      = 15 * time.Minute
)

// taskState is the state that periodic tasks keep between rounds.
type taskState struct {
	mu      sync.Mutex // held for the duration of a round
	retryAt map[string]time.Time
	// nextType and lastTenant record whose turn it is.
	nextType   taskType
	lastTenant [taskTypes]string
	// tenants holds the results of the latest scan, and revision the usecase.KeyRevision that it saw.
	tenants  map[string]*tenantScan
	revision any
	purgedAt time.Time
	// waits holds the erasures that waited in the last round, by record.
	waits map[any]erasureWait
	// noticedAt is the time of the last scan by noticePostdated.
	noticedAt time.Time
	// spent, if not nil, replaces the time budget.
	spent func() bool

	// These fields are read without the lock.
	latest     atomic.Pointer[taskRound] // nil on a follower
	unfinished atomic.Bool
	reseals    atomic.Int64 // the result of countReseals in the last round
}

// tenantScan is what a round learned about a tenant.
type tenantScan struct {
	rotation *rotationHorizon // nil if keys were due
	resealed uint32           // the master key generation for which nothing was left to re-encrypt, or 0
	// lastResealFailure is the last stored key that could not be re-encrypted. The next round starts after it.
	lastResealFailure storedKeyID
}

// RunTasks runs one round of periodic tasks. The leader:
//
//   - rotates keys that are due by age or usage;
//   - erases key material and deletes tenants on the dates that package erasure determines;
//   - deletes expired opaque tokens;
//   - re-encrypts the cluster settings and stored keys under a new master key, and reseals data keys on request.
//
// Every node then runs the backup schedule and erases destroyed keys from its own disk and HSM.
//
// Each command specifies the state it expects, so if two nodes both believe that they are the leader, the second
// command is rejected. A failed task does not stop the others. If the time budget ends first, TasksRemain returns true.
func (s *Service) RunTasks(ctx context.Context) error {
	s.tasks.mu.Lock()
	defer s.tasks.mu.Unlock()
	s.keyring.UpdateCoarseNow()
	var errs []error
	if s.store.Leads() {
		errs = append(errs, s.incidents.EndOverlaps(ctx)) // first, because rotations may outlast ctx
		errs = append(errs, s.settings.Reseal(ctx))
		errs = append(errs, s.runTasks(ctx, s.now())...)
		errs = append(errs, s.tenants.PurgeTenants(ctx), s.authn.PurgeOpaqueTokens(ctx))
		s.keyring.SweepKeyCaches()
	} else {
		s.tasks.latest.Store(nil)
		s.tasks.unfinished.Store(false)
		s.tasks.waits = nil
		s.noticePostdated()
	}
	s.backups.RunBackupSchedule(s.now(), s.store.Leads()) // a rotation may have taken minutes
	return errors.Join(append(errs, s.purgeDisk(ctx), s.imports.DropLegacyObjects(ctx), s.hsmKeys.DeleteHSMKeys(ctx))...)
}

// TasksRemain reports whether the next call of RunTasks should follow promptly, because the last one ran out of time or
// operators have approved a reseal since.
func (s *Service) TasksRemain() bool {
	newReseal := s.store.Leads() && countReseals(s.store.View()) != s.tasks.reseals.Load()
	return newReseal || s.tasks.unfinished.Load()
}

// Backlog returns the progress of the work that the latest round found and has not completed. It reads no records, and
// is empty on a follower.
func (s *Service) Backlog() []nodes.Backlog {
	if !s.store.Leads() {
		return nil
	}
	return s.tasks.latest.Load().backlog()
}

// runTasks finds the leader's tasks and runs them within the time budget.
func (s *Service) runTasks(ctx context.Context, now time.Time) []error {
	state, view := &s.tasks, s.store.View()
	state.reseals.Store(countReseals(view))

	r := &taskRound{service: s, now: now, clock: s.base.Clock(), spent: state.spent, retryAt: map[string]time.Time{}}
	r.held = map[string]bool{}
	r.waits, r.newWaits = map[any]erasureWait{}, map[string]*newWaits{}
	revision, scans := usecase.KeyRevision(view), map[string]*tenantScan{}
	for _, t := range view.Tenants() {
		scan := state.tenants[t.ID]
		if scan == nil {
			scan = &tenantScan{}
		} else if revision != state.revision {
			scan.rotation, scan.resealed = nil, 0
		}
		scans[t.ID] = scan
		destructions := r.destroyDue(ctx, view, t.ID)
		scan.rotation = r.rotateDue(ctx, view, t.ID, scan.rotation)
		if job := r.resealDue(ctx, view, t.ID, scan, destructions); job != nil {
			defer job.close()
		}
	}
	state.tenants, state.revision, state.retryAt = scans, revision, r.retryAt
	for _, b := range s.Backlog() {
		r.done[slices.Index(backlogNames[:], b.Type)] = b.Done
	}
	if !state.unfinished.Load() {
		state.nextType = destroyTasks
	}
	if r.spent == nil {
		began := time.Now() // monotonic, unlike e.now
		r.spent = func() bool { return time.Since(began) >= s.base.Timeout(roundBudget) }
	}
	state.latest.Store(r)
	state.unfinished.Store(r.run(ctx))

	state.waits = r.waits
	r.logNewWaits()
	return r.errs
}

// purgeDisk erases destroyed keys from this node's disk, unless it did so recently.
func (s *Service) purgeDisk(ctx context.Context) error {
	now := s.now()
	interval := min(time.Duration(usecase.StateSize(s.store.View())/recordsPerPurgeMinute)*time.Minute, maxPurgeInterval)
	if age := now.Sub(s.tasks.purgedAt); age >= 0 && age < interval {
		return nil
	}
	if err := s.store.Compact(ctx); err != nil {
		return fmt.Errorf("failed to erase destroyed keys from disk: %w", err)
	}
	s.tasks.purgedAt = now
	return nil
}

// MaintainCaches performs the engine's frequent housekeeping; the appliance calls it every second. It evicts cached
// keys whose version is no longer usable. If the HSM has been down for longer than the grace period, it evicts all
// keys. It also writes summary audit records for rate limit denials that were not audited individually.
func (s *Service) MaintainCaches() {
	s.keyring.UpdateCoarseNow()
	s.keyUse.DropHotPlans()
	s.keyUse.DropStalePlans()
	s.keyring.EvictUnusable()
	s.base.FlushDenials()
}
