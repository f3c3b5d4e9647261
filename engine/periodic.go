package engine

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/kmipobjects"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/secrets"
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
	// droppedLegacy holds the numbers of the destroyed upstream CryptoServe master keys that this node has already
	// deleted from its HSM.
	droppedLegacy map[uint32]bool
	// nextType and lastTenant record whose turn it is.
	nextType   taskType
	lastTenant [taskTypes]string
	// tenants holds the results of the latest scan, and revision the usecase.KeyRevision that it saw.
	tenants  map[string]*tenantScan
	revision any
	purgedAt time.Time
	// spent, if not nil, replaces the time budget.
	spent func() bool

	// These fields are read without the lock.
	latest     atomic.Pointer[taskRound] // nil on a follower
	unfinished atomic.Bool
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
//   - destroys key versions and deletes tenants whose waiting period is over;
//   - deletes expired opaque tokens;
//   - re-encrypts stored keys under a new master key.
//
// Every node then runs the backup schedule and erases destroyed keys from its own disk and HSM.
//
// Each command specifies the state it expects, so if two nodes both believe that they are the leader, the second
// command is rejected. A failed task does not stop the others. If the time budget ends first, TasksRemain returns true.
func (e *Engine) RunTasks(ctx context.Context) error {
	e.tasks.mu.Lock()
	defer e.tasks.mu.Unlock()
	e.updateCoarseNow()
	var errs []error
	now, leads := e.now(), e.store.Leads()
	if leads {
		errs = append(e.runTasks(ctx, now), e.PurgeTenants(ctx), e.PurgeOpaqueTokens(ctx))
		e.sweepKeyCaches()
	} else {
		e.tasks.latest.Store(nil)
		e.tasks.unfinished.Store(false)
	}
	e.RunBackupSchedule(now, leads)
	return errors.Join(append(errs, e.purgeDisk(ctx), e.dropLegacyObjects(ctx), e.deleteHSMKeys(ctx))...)
}

// TasksRemain reports whether the last call of RunTasks ran out of time, so that the next should follow promptly.
func (e *Engine) TasksRemain() bool { return e.tasks.unfinished.Load() }

// Backlog returns the progress of the work that the latest round found and has not completed. It reads no records, and
// is empty on a follower.
func (e *Engine) Backlog() []fleet.Backlog {
	if !e.store.Leads() {
		return nil
	}
	return e.tasks.latest.Load().backlog()
}

// runTasks finds the leader's tasks and runs them within the time budget.
func (e *Engine) runTasks(ctx context.Context, now time.Time) []error {
	s, view := &e.tasks, e.store.View()
	r := &taskRound{engine: e, now: now, clock: e.base.Clock(), spent: s.spent, retryAt: map[string]time.Time{}}
	revision, scans := usecase.KeyRevision(view), map[string]*tenantScan{}
	for _, t := range view.Tenants() {
		scan := s.tenants[t.ID]
		if scan == nil {
			scan = &tenantScan{}
		} else if revision != s.revision {
			scan.rotation, scan.resealed = nil, 0
		}
		scans[t.ID] = scan
		destructions := r.destroyDue(ctx, view, t.ID)
		scan.rotation = r.rotateDue(ctx, view, t.ID, scan.rotation)
		if job := r.resealDue(ctx, view, t.ID, scan, destructions); job != nil {
			defer job.close()
		}
	}
	s.tenants, s.revision, s.retryAt = scans, revision, r.retryAt
	for _, b := range e.Backlog() {
		r.done[slices.Index(backlogNames[:], b.Type)] = b.Done
	}
	if !s.unfinished.Load() {
		s.nextType = destroyTasks
	}
	if r.spent == nil {
		began := time.Now() // monotonic, unlike e.now
		r.spent = func() bool { return time.Since(began) >= roundBudget }
	}
	s.latest.Store(r)
	s.unfinished.Store(r.run(ctx))
	return r.errs
}

// purgeDisk erases destroyed keys from this node's disk, unless it did so recently.
func (e *Engine) purgeDisk(ctx context.Context) error {
	now := e.now()
	interval := min(time.Duration(usecase.StateSize(e.store.View())/recordsPerPurgeMinute)*time.Minute, maxPurgeInterval)
	if age := now.Sub(e.tasks.purgedAt); age >= 0 && age < interval {
		return nil
	}
	if err := e.store.Compact(ctx); err != nil {
		return fmt.Errorf("failed to erase destroyed keys from disk: %w", err)
	}
	e.tasks.purgedAt = now
	return nil
}

// destroyDue queues the destruction of a tenant's records whose waiting periods are over. It returns nil if there are
// none.
func (r *taskRound) destroyDue(ctx context.Context, view usecase.View, tenant string) *taskQueue {
	e, now := r.engine, r.clock.Earliest().UnixMilli()
	due := slices.DeleteFunc(view.DueBy(tenant, now), func(record any) bool {
		_, destroy, known := e.destruction(ctx, record, now)
		if !known {
			r.errs = append(r.errs, fmt.Errorf("no task destroys a %T", record))
		}
		return destroy == nil
	})
	return r.add(&taskQueue{kind: destroyTasks, tenant: tenant, records: due, task: func(record any) task {
		name, destroy, _ := e.destruction(ctx, record, now)
		return task{name, func() (int, any, error) {
			if err := destroy(); err != nil {
				return 0, nil, err
			}
			return 1, e.nextBatch(tenant, record, now), nil
		}}
	}})
}

// nextBatch returns the first record of the next batch, or nil. Secrets are destroyed in batches of a limited size, and
// View.DueBy returns only the earliest.
func (e *Engine) nextBatch(tenant string, destroyed any, now int64) any {
	switch destroyed.(type) {
	case *entity.SecretVersion, *entity.Secret:
		for _, record := range e.store.View().DueBy(tenant, now) {
			if reflect.TypeOf(record) == reflect.TypeOf(destroyed) && record != destroyed {
				return record
			}
		}
	}
	return nil
}

// destruction returns the name and the function of the task that destroys a record. The function is nil if another
// periodic task does that. Each kind has its own command and audit action; a test requires a case for each kind with a
// deadline.
func (e *Engine) destruction(ctx context.Context, record any, now int64) (name string, destroy func() error, known bool) {
	switch r := record.(type) {
	case *keys.Version:
		return "destroy " + r.ID, func() error { return e.shred(ctx, r, now) }, true
	case *entity.SecretVersion:
		return "destroy secrets in " + r.Tenant, func() error { return secrets.Shred(ctx, e.base, r.Tenant, now) }, true
	case *entity.Secret:
		return "expire KMIP locks in " + r.Tenant, func() error { return kmipobjects.ExpireLocks(ctx, e.base, r.Tenant, now) }, true
	case *keys.LegacyMaster:
		return "destroy " + legacyLabel(r.Number), func() error { return e.shredLegacy(ctx, r, now) }, true
	case *entity.Tenant: // see PurgeTenants
		return "", nil, true
	default:
		return "", nil, false
	}
}

// shred destroys a version whose waiting period is over.
func (e *Engine) shred(ctx context.Context, v *keys.Version, now int64) error {
	c := e.base.PeriodicCall(v.Tenant)
	rec := c.Begin(rbac.ShredVersion)
	rec.Resource, rec.Context, rec.KeyID, rec.Algorithm = v.ID, v.Context, v.ID, string(v.Algorithm)
	err := e.base.Change(ctx, c, &rec, rbac.ShredVersion, func() (command.Command, error) {
		return command.DestroyVersion{Tenant: v.Tenant, Key: v.ID, At: now}, nil
	})
	e.evictKey(v.ID)
	return err
}
