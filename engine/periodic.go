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
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const (
	// maxTasksPerRound bounds the tasks of one round; the next round does the rest.
	maxTasksPerRound = 100
	// taskRetryDelay is the pause after a failed task, so that it neither fills the audit log nor delays others.
	taskRetryDelay = 10 * time.Minute
	dayMillis      = int64(24 * time.Hour / time.Millisecond)
)

// taskState is what periodic tasks remember between rounds.
type taskState struct {
	mu      sync.Mutex // held during one
	retryAt map[string]time.Time
	// droppedLegacy are the numbers of destroyed master keys that this node's token has no object of any more.
	droppedLegacy map[uint32]bool
	// lastResealFailure is the last stored key that could not be sealed anew: the next round begins after it.
	lastResealFailure storedKeyID
}

// RunDuties does one round of what happens by itself: it rotates contexts and keys that are old enough or were used enough,
// destroys the key versions that are due, deletes the tenants that are, and seals stored keys under a new master key. Only the node that leads does that; every node
// then sees to backups (fleet.RunBackupSchedule) and removes what was destroyed from its own disk.
//
// Each act names what it found (the version it replaces, the time that has come), and the ledger refuses it when somebody else
// was first: two nodes that take themselves for the leader do nothing twice. An act that fails does not stop the others.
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
		r.run("seal stored keys under the active master key", func() error { return e.resealDue(ctx) })
		errs = append(r.errs, e.PurgeTenants(ctx))
		e.sweepKeyCaches()
	}
	e.RunBackupSchedule(now, leads)
	if err := e.store.Compact(ctx); err != nil {
		errs = append(errs, fmt.Errorf("remove destroyed keys from the disk: %w", err))
	}
	return errors.Join(append(errs, e.dropLegacyObjects(ctx))...)
}

// taskRound is one round of periodic tasks.
type taskRound struct {
	engine    *Engine
	now       time.Time
	clock     clock.Reading
	remaining int // tasks
	errs      []error
}

// pruneRetries forgets tasks whose pause is long over: some will never be tried again.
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
		r.remaining = 0 // the rest is for the node that leads by now
	default:
		rest[what] = r.now.Add(taskRetryDelay)
		r.errs = append(r.errs, fmt.Errorf("%s: %w", what, err))
	}
}

// destroyDue destroys the versions and imported master keys of a tenant whose waiting period is over.
func (r *taskRound) destroyDue(ctx context.Context, tenant string) {
	e, now := r.engine, r.clock.Earliest().UnixMilli()
	for _, v := range e.store.View().Tenant(tenant).Versions() {
		if v.DestroyAt != 0 && v.DestroyAt <= now {
			r.run("destroy "+v.ID, func() error { return e.shred(ctx, v, now) })
		}
	}
	for _, m := range e.store.View().Tenant(tenant).LegacyMasters() {
		if m.DestroyAt != 0 && m.DestroyAt <= now {
			r.run("destroy "+legacyLabel(m.Number), func() error { return e.shredLegacy(ctx, m, now) })
		}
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

// rotateDue rotates the contexts and keys of a tenant that are due. Disabled ones are rotated only with their master
// key, so that they are safe when they are enabled again. A suspended version is rotated only after it is resumed,
// because a new version would end the suspension.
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
		r.run("rotate the context "+c.Name+" of "+tenantID, func() error {
			_, err := e.rotateContext(ctx, e.base.PeriodicCall(tenantID), c.Name, active.ID)
			return err
		})
	}
	for _, o := range tenant.Objects() {
		active := tenant.Version(o.ActiveKey)
		due := !o.Disabled && enabled[o.Context] && r.dueByAge(active, o.RotationDays)
		if !due && !replaced(active) {
			continue
		}
		r.run("rotate the key "+o.Name+" of "+tenantID, func() error {
			_, err := e.rotateKey(ctx, e.base.PeriodicCall(tenantID), o.Name, active.ID)
			return err
		})
	}
}

// dueByAge reports whether a version has been active for so many days; 0 means never. A version dated in the future has
// an unknown age and counts as old.
func (r *taskRound) dueByAge(active *keys.Version, days uint16) bool {
	return days > 0 && active != nil && active.Allows(keys.Protect, false) &&
		(r.now.UnixMilli()-active.CreatedAt >= int64(days)*dayMillis || r.clock.Future(time.UnixMilli(active.CreatedAt)))
}

// replacedMasterKeys returns what reports whether a version of a tenant protects under a master key that was replaced together with the keys. A
// new one of the cluster replaces those of the cluster, one of the tenant every earlier one. A version that was imported stays: others use it
// too.
func replacedMasterKeys(view usecase.View, tenant string, now int64) func(active *keys.Version) bool {
	list, current := view.MasterKeys(), view.Generation(tenant)
	return func(active *keys.Version) bool {
		if active == nil || active.Imported || !active.Allows(keys.Protect, false) {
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

// createdUnder returns the generation of the master key that a version was created under. Resealing a stored key does
// not change that: whoever had the earlier master key may still have the key itself.
func createdUnder(masters []*directory.MasterKey, v *keys.Version, now int64) uint32 {
	if len(v.Sealed) == 0 {
		return v.MasterKey()
	}
	// A key resealed before cluster protocol version 4 has no Origin, so the creation time counts too. An activation
	// dated in the future is no evidence: it would make every new version look older.
	byTime, own := uint32(1), false
	for _, m := range masters {
		activeThen := m.ActiveAt != 0 && (m.ActiveAt <= v.CreatedAt || m.ActiveAt > now)
		if activeThen && (m.Tenant == v.Tenant || m.Tenant == "" && !own) {
			byTime, own = m.Generation, m.Tenant != ""
		}
	}
	return min(byTime, cmp.Or(v.Origin, v.MasterKey()))
}

// dueByCount reports whether a version has protected about so many messages; 0 means never. The counts of other nodes
// lag behind.
func (e *Engine) dueByCount(tenant usecase.TenantView, active *keys.Version, after uint64) bool {
	if after == 0 || active == nil || !active.Allows(keys.Protect, false) {
		return false
	}
	return e.usage(tenant, active.ID).Protected >= after
}
