package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/objects"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/secrets"
	"cryptoserve/engine/usecase"
)

const (
	// maxTasksPerRound is the maximum number of tasks that one call of RunDuties runs. The rest run in later calls.
	maxTasksPerRound = 100
	// taskRetryDelay is how long to wait before retrying a failed task, so that repeated failures neither fill the
	// audit log nor delay other tasks.
	taskRetryDelay = 10 * time.Minute
	dayMillis      = int64(24 * time.Hour / time.Millisecond)
)

// taskState is the state that periodic tasks keep between rounds.
type taskState struct {
	mu      sync.Mutex // held for the duration of a round
	retryAt map[string]time.Time
	// droppedLegacy holds the numbers of the destroyed upstream CryptoServe master keys that this node has already
	// deleted from its HSM.
	droppedLegacy map[uint32]bool
	// lastResealFailure is the last stored key that could not be re-encrypted under a new master key. The next round of
	// re-encryption starts with the key after it.
	lastResealFailure storedKeyID
}

// RunDuties runs one round of periodic tasks. The leader:
//
//   - rotates keys that are due by age or usage;
//   - destroys key versions and deletes tenants whose waiting period is over;
//   - deletes expired opaque tokens;
//   - re-encrypts stored keys under a new master key.
//
// Every node then runs the backup schedule and erases destroyed keys from its own disk and HSM.
//
// Each command specifies the state it expects, so if two nodes both believe that they are the leader, the second
// command is rejected. A failed task does not stop the others.
func (e *Engine) RunDuties(ctx context.Context) error {
	e.tasks.mu.Lock()
	defer e.tasks.mu.Unlock()
	e.updateCoarseNow()
	var errs []error
	now, leads := e.now(), e.store.Leads()
	if leads {
		r := &taskRound{engine: e, now: now, clock: e.base.Clock(), remaining: maxTasksPerRound}
		r.pruneRetries()
		for _, t := range e.store.View().Tenants() {
			r.destroyDue(ctx, t.ID)
			if t.DeleteAt == 0 {
				r.rotateDue(ctx, t)
			}
		}
		r.run("re-encrypt stored keys under the active master key", func() error { return e.resealDue(ctx) })
		errs = append(r.errs, e.PurgeTenants(ctx), e.PurgeOpaqueTokens(ctx))
		e.sweepKeyCaches()
	}
	e.RunBackupSchedule(now, leads)
	if err := e.store.Compact(ctx); err != nil {
		errs = append(errs, fmt.Errorf("failed to erase destroyed keys from disk: %w", err))
	}
	return errors.Join(append(errs, e.dropLegacyObjects(ctx), e.deleteHSMKeys(ctx))...)
}

// taskRound is one round of periodic tasks.
type taskRound struct {
	engine    *Engine
	now       time.Time
	clock     clock.Reading
	remaining int // tasks left in this round
	errs      []error
}

// pruneRetries discards retry times that passed long ago. Otherwise the entries of failed tasks that never run again
// would stay forever.
func (r *taskRound) pruneRetries() {
	rest := r.engine.tasks.retryAt
	for what, until := range rest {
		if r.now.Sub(until).Abs() > taskRetryDelay {
			delete(rest, what)
		}
	}
}

// run runs one task. A conflict with another node's task is not an error.
func (r *taskRound) run(what string, act func() error) {
	rest := r.engine.tasks.retryAt
	if r.remaining == 0 || r.now.Before(rest[what]) {
		return
	}
	r.remaining--
	switch err := act(); fault.Of(err) {
	case fault.Unknown, fault.Conflict, fault.NotFound:
		delete(rest, what)
	case fault.NotLeader:
		r.remaining = 0 // leave the rest to the new leader
	default:
		rest[what] = r.now.Add(taskRetryDelay)
		r.errs = append(r.errs, fmt.Errorf("%s: %w", what, err))
	}
}

// destroyDue destroys a tenant's records once their waiting periods are over.
func (r *taskRound) destroyDue(ctx context.Context, tenant string) {
	now := r.clock.Earliest().UnixMilli()
	for _, record := range r.engine.store.View().DueBy(tenant, now) {
		switch task, destroy, known := r.engine.destruction(ctx, record, now); {
		case !known:
			r.errs = append(r.errs, fmt.Errorf("no task destroys a %T", record))
		case destroy != nil:
			r.run(task, destroy)
		}
	}
}

// destruction returns the name and the function of the task that destroys a record. The function is nil if another
// periodic task does that. Each kind has its own command and audit action; a test requires a case for each kind with a
// deadline.
func (e *Engine) destruction(ctx context.Context, record any, now int64) (task string, destroy func() error, known bool) {
	switch r := record.(type) {
	case *keys.Version:
		return "destroy " + r.ID, func() error { return e.shred(ctx, r, now) }, true
	case *directory.SecretVersion:
		return "destroy secrets in " + r.Tenant, func() error { return secrets.Shred(ctx, e.base, r.Tenant, now) }, true
	case *directory.Secret:
		return "expire KMIP locks in " + r.Tenant, func() error { return objects.ExpireLocks(ctx, e.base, r.Tenant, now) }, true
	case *keys.LegacyMaster:
		return "destroy " + legacyLabel(r.Number), func() error { return e.shredLegacy(ctx, r, now) }, true
	case *directory.Tenant: // see PurgeTenants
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

// rotateDue rotates a tenant's contexts and named keys if they are due for rotation.
//
// Disabled contexts and named keys are not rotated by age or usage. They are still rotated after a master key rotation,
// so that they are safe to enable again. A key whose active version is suspended is not rotated until that version is
// resumed, because a new version would defeat the suspension.
func (r *taskRound) rotateDue(ctx context.Context, t *directory.Tenant) {
	e, tenantID := r.engine, t.ID
	tenant := e.store.View().Tenant(tenantID)
	enabled := map[string]bool{}
	replaced := replacedMasterKeys(e.store.View(), tenantID, r.now.UnixMilli())
	for _, c := range tenant.Contexts() {
		enabled[c.Name] = t.Status == directory.Enabled && c.Status == directory.Enabled
		active := tenant.Version(c.ActiveKey)
		due := enabled[c.Name] && (r.dueByAge(active, c.RotationDays) || e.dueByCount(tenant, active, c.RotateAfter))
		if !due && !replaced(active) {
			continue
		}
		r.run("rotate context "+c.Name+" in "+tenantID, func() error {
			_, err := e.rotateContext(ctx, e.base.PeriodicCall(tenantID), c.Name, active.ID)
			return err
		})
	}
	for _, o := range tenant.Objects() {
		active := tenant.Version(o.ActiveKey)
		due := !o.Disabled && enabled[o.Context] && r.dueByAge(active, o.RotationDays) && !active.Adopted()
		if !due && !replaced(active) {
			continue
		}
		r.run("rotate key "+o.Name+" in "+tenantID, func() error {
			_, err := e.rotateKey(ctx, e.base.PeriodicCall(tenantID), o.Name, active.ID)
			return err
		})
	}
}

// dueByAge reports whether a key version is at least the given number of days old. If days is 0, it returns false. A
// version dated in the future has an unknown age and is treated as due.
func (r *taskRound) dueByAge(active *keys.Version, days uint16) bool {
	return days > 0 && active != nil && active.Allows(keys.Protect, false) &&
		(r.now.UnixMilli()-active.CreatedAt >= int64(days)*dayMillis || r.clock.Future(time.UnixMilli(active.CreatedAt)))
}

// replacedMasterKeys returns a predicate that reports whether an active key version must be rotated because of a master
// key rotation. That is the case if the master key under which the version was created has been replaced, and the
// rotation had the RotateKeys option set.
//
// A new cluster master key replaces only earlier cluster master keys. A new tenant master key replaces all master keys
// that the tenant used before. The predicate is false for imported versions, because other systems use the same key
// material.
//
// It is also false for resident and adopted keys, which no master key protects, and while a standby lacks the tenant's
// active master key, because that standby could not use the rotated keys after a promotion.
func replacedMasterKeys(view usecase.View, tenant string, now int64) func(active *keys.Version) bool {
	list, current := view.MasterKeys(), view.Generation(tenant)
	ready := generationsOnStandbys(view)[current]
	return func(active *keys.Version) bool {
		if !ready || active == nil || active.Imported || active.HSMOnly() || !active.Allows(keys.Protect, false) {
			return false
		}
		under := createdUnder(list, active, now)
		if under == current {
			return false
		}
		own := slices.ContainsFunc(list, func(m *directory.MasterKey) bool { return m.Generation == under && m.Tenant != "" })
		return slices.ContainsFunc(list, func(m *directory.MasterKey) bool {
			return m.ActiveAt != 0 && m.RotateKeys && m.Generation > under && (m.Tenant == tenant || m.Tenant == "" && !own)
		})
	}
}

// createdUnder returns the generation of the master key under which a key version was created. Re-encrypting the stored
// key under a newer master key does not change the result, because an attacker who had the earlier master key may
// already have decrypted the stored key.
func createdUnder(masters []*directory.MasterKey, v *keys.Version, now int64) uint32 {
	if len(v.Sealed) == 0 {
		return v.MasterKey()
	}
	// Origin holds a key's original master key generation, but is not set if the key was re-encrypted before cluster
	// protocol version 4. Therefore also look up which master key was active when the key was created.
	//
	// If a master key's activation time is in the future, treat it as already active when the key was created.
	// Otherwise every new key version would appear to predate that master key.
	byTime, own := uint32(1), false
	for _, m := range masters {
		activeThen := m.ActiveAt != 0 && (m.ActiveAt <= v.CreatedAt || m.ActiveAt > now)
		if activeThen && (m.Tenant == v.Tenant || m.Tenant == "" && !own) {
			byTime, own = m.Generation, m.Tenant != ""
		}
	}
	return min(byTime, cmp.Or(v.Origin, v.MasterKey()))
}

// dueByCount reports whether a key version has protected at least the given number of messages. If that number is 0, it
// returns false. The count is approximate, because other nodes report their usage with a delay.
func (e *Engine) dueByCount(tenant usecase.TenantView, active *keys.Version, after uint64) bool {
	if after == 0 || active == nil || !active.Allows(keys.Protect, false) {
		return false
	}
	return e.usage(tenant, active.ID).Protected >= after
}
