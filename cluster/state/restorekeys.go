package state

import (
	"cmp"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// A restore never rolls a key back. It adds lost versions for decryption, and applies the restrictions that were lost.
// The active version changes only if such a restriction makes it unusable.

func contextRecovery() recovery[entity.Context] {
	return recovery[entity.Context]{
		class:     classKeyOwner,
		stamps:    func(r *entity.Context) *stamp.Set { return &r.Stamps },
		createdAt: func(r *entity.Context) int64 { return r.CreatedAt },
		same:      sameContext,
		unmove:    func(r *entity.Context) { r.Name = r.FirstName() },
		trace: func(in *side, r *entity.Context) bool {
			return anyMarkedDeleted(in, in.other.Tenant(r.Tenant).ContextVersions(r.Name))
		},
		lost: func(p *planner, r *entity.Context) {
			current := p.result.Tenant(r.Tenant).Context(r.Name)
			if current == nil {
				p.addKey(tableContexts, r, r.Tenant, r.ActiveKey)
				return
			}
			next := *current
			known := func(v *keys.Version) bool { return p.result.Tenant(r.Tenant).Version(v.ID) != nil }
			if current.TransitDeleted() && !r.TransitDeleted() && !slices.ContainsFunc(p.backup.Tenant(r.Tenant).ContextVersions(r.Name), known) {
				editTransitKey(&next).Deleted = false // the deletion was of another key, whose versions keep their deadlines
				p.note(&p.plan.Changed, tablesByName[tableContexts], current, "is no longer deleted, because a lost key has its name")
			}
			// A grant may have recreated the context, whose self-service must not extend to the lost key.
			if r.Name == classify.DefaultName && current.SelfService && !r.SelfService {
				next.SelfService, next.Revision = false, current.Revision+1
			}
			p.shareName(tableContexts, current, &next, contextNumbers(&next), contextNumbers(r))
			p.noteLostBlocks(all[keys.Version](p.backup.txn, tableVersions, indexContext+"_prefix", r.Tenant, r.Name))
		},
		both:    mergeContext,
		revoked: revokeContext,
		forked:  func(f *fork, r *entity.Context) { r.Reserved = f.reserve(r.Versions, r.Reserved) },
	}
}

func namedKeyRecovery() recovery[keys.NamedKey] {
	return recovery[keys.NamedKey]{
		class:     classKeyOwner,
		stamps:    func(r *keys.NamedKey) *stamp.Set { return &r.Stamps },
		createdAt: func(r *keys.NamedKey) int64 { return r.CreatedAt },
		same:      func(a, b *keys.NamedKey) bool { return a.Stamps.Born == b.Stamps.Born && a.CreatedAt == b.CreatedAt },
		unmove:    func(r *keys.NamedKey) { r.Name = cmp.Or(r.FormerName, r.Name) },
		trace: func(in *side, r *keys.NamedKey) bool {
			tenant := in.other.Tenant(r.Tenant)
			if c := tenant.Context(r.Context); c == nil || besideTransitKey(c, r.Name) { // nil if alignKeyNames moved it
				return anyMarkedDeleted(in, tenant.NamedKeyVersions(r.Name))
			}
			return anyMarkedDeleted(in, tenant.ContextVersions(r.Context))
		},
		lost:    restoreNamedKey,
		both:    mergeNamedKey,
		revoked: ignore[keys.NamedKey], // its versions are scheduled for destruction
		forked:  func(f *fork, r *keys.NamedKey) { r.Reserved = f.reserve(r.Versions, r.Reserved) },
	}
}

func versionRecovery() recovery[keys.Version] {
	return recovery[keys.Version]{
		class:  classKey,
		stamps: func(r *keys.Version) *stamp.Set { return &r.Stamps },
		trace:  func(in *side, r *keys.Version) bool { return markedDeleted(in.txn, r.Tenant, r.ID) },
		lost:   restoreVersion,
		both:   mergeVersion,
		revoked: func(p *planner, r *keys.Version) {
			next := *r
			p.scheduleVersion(&next)
			p.revoke(tableVersions, r, &next, "is scheduled for destruction")
		},
		forked: (*fork).chargeVersion,
		admits: numberIsCounted,
	}
}

// numberIsCounted rejects a lost version if a concurrent write has kept its key from making room for its number. An active
// version is written together with its key.
func numberIsCounted(txn *memdb.Txn, old, next *keys.Version) bool {
	tenant := (&View{txn: txn}).Tenant(next.Tenant)
	c, o := tenant.Context(next.Context), tenant.NamedKey(next.KeyName)
	switch {
	case old != nil || next.State == keys.Active:
		return true
	case next.KeyName != "":
		return o == nil || next.Number <= o.Versions
	default:
		return c == nil || next.Number <= c.Versions
	}
}

func anyMarkedDeleted(in *side, versions []*keys.Version) bool {
	return slices.ContainsFunc(versions, func(v *keys.Version) bool { return markedDeleted(in.txn, v.Tenant, v.ID) })
}

// keyNumbers points to the fields that contexts and named keys have in common.
type keyNumbers struct {
	tenant                           string
	active                           *string
	newest, reserved, minimum, floor *uint32
}

func (n keyNumbers) lowestMinimum() uint32 { return keys.LowestMinimum(*n.minimum, *n.floor) }

// raiseFloor keeps applications from lowering the minimum version below an administrator's.
func (n keyNumbers) raiseFloor(minimum uint32) {
	if *n.floor != 0 {
		*n.floor = max(*n.floor, minimum)
	}
}

func contextNumbers(c *entity.Context) keyNumbers {
	return keyNumbers{c.Tenant, &c.ActiveKey, &c.Versions, &c.Reserved, &c.MinimumVersion, &c.MinimumFloor}
}

func namedKeyNumbers(o *keys.NamedKey) keyNumbers {
	return keyNumbers{o.Tenant, &o.ActiveKey, &o.Versions, &o.Reserved, &o.MinimumVersion, &o.MinimumFloor}
}

// addKey restores a lost context or named key together with its active version.
func (p *planner) addKey(table string, record any, tenant, active string) {
	var with []write
	text := "is restored"
	if v := p.backup.Tenant(tenant).Version(active); v != nil && p.result.Tenant(tenant).Version(active) == nil {
		switch t := tablesByName[tableVersions]; { // a key cannot exist without its active version
		case v.State == keys.Destroyed:
		case p.deletedHere(t, v):
			v, text = v.Destroy(p.At), "remains destroyed"
		case isRetired(p.txn, v):
			p.skipKey(tablesByName[table], record, "is not restored, because the master key of its active version was "+
				"retired; for its other versions and keys, create it again with its restrictions and grants, and repeat the restore")
			return
		}
		with = append(with, p.addingVersion(v, true))
	}
	if p.add(table, record, with...) && len(with) > 0 {
		p.noteAdded(with[0], text)
	}
}

// shareName makes room in a key for the versions of a lost key with the same name.
func (p *planner) shareName(table string, current, next any, here, there keyNumbers) {
	p.raiseNumbers(here.newest, here.reserved, *there.newest, *there.reserved)
	*here.reserved = max(*here.reserved, 1) // version numbers are not consecutive
	here.raiseFloor(there.lowestMinimum())
	p.amend(table, current, next)
	p.note(&p.plan.Kept, tablesByName[table], current, "keeps its current settings, and decrypts with the versions of a lost key of the same name")
}

// noteLostBlocks reports those versions of a lost key that an earlier restore has added to a key with the same name, and
// that the lost key's settings have blocked since.
func (p *planner) noteLostBlocks(versions []*keys.Version) {
	p.last = append(p.last, func() {
		for _, v := range versions {
			now := p.result.Tenant(v.Tenant).Version(v.ID)
			if now == nil || !now.Allows(keys.Process, true) || p.blocked[v.ID] {
				continue
			}
			here := blocksOf(p.result, now)
			if here&keyDisabled != 0 { // a named key of a disabled context is restored as disabled
				here |= contextDisabled
			}
			if p.blocksInBackup(v)&^here != 0 {
				p.blocked[v.ID] = true
				p.note(&p.plan.Skipped, tablesByName[tableVersions], now, "stays usable, although the backup blocks it by the "+
					"settings of another context or key with the same name")
			}
		}
	})
}

// raiseNumbers makes a key or secret continue above every number that the backup's state has used, or may have since.
func (p *planner) raiseNumbers(newest, reserved *uint32, newestThere, reservedThere uint32) {
	if max(newestThere, reservedThere) > max(*newest, *reserved) {
		*reserved = p.fork.reserve(newestThere, reservedThere)
	}
	*newest = max(*newest, newestThere)
}

// mergeNumbers merges the version numbers of a key. If the backup shows that the active version may no longer be used,
// it returns the writes that activate the backup's later version instead.
func (p *planner) mergeNumbers(here, there keyNumbers, o order, mayActivate bool) (writes []write) {
	p.raiseNumbers(here.newest, here.reserved, *there.newest, *there.reserved)
	active, later := p.result.Tenant(here.tenant).Version(*here.active), p.backup.Tenant(here.tenant).Version(*there.active)
	if active == nil || later == nil {
		return nil
	}
	if o.lostChanges() {
		here.raiseFloor(there.lowestMinimum())
	}
	minimum := *here.minimum
	// The two sides may have used different ranges of numbers, so block only the versions that the backup has blocked.
	for v := range p.backup.Tenant(here.tenant).VersionsBelow(later.Context, later.KeyName, max(*there.minimum, 1)) {
		if o.lostChanges() && p.cluster.Tenant(here.tenant).Version(v.ID) != nil {
			minimum = max(minimum, v.Number+1)
			break
		}
	}
	if then := p.backup.Tenant(here.tenant).Version(active.ID); mayActivate && then != nil && active.Allows(keys.Protect, false) &&
		later.Number > active.Number && later.Allows(keys.Protect, false) &&
		(active.Number < minimum || !p.restrictedVersion(active, then).Allows(keys.Protect, false)) {
		if activate := p.activating(later); activate.next != nil {
			retired := p.restrictedVersion(active, then)
			if retired.State == keys.Active {
				retired.State, retired.DeactivatedAt = keys.Deactivated, p.At
			}
			writes = []write{p.changing(tableVersions, active, retired, then.Stamps, diverged), activate}
			active, *here.active = later, later.ID
		}
	}
	if *here.minimum = max(*here.minimum, min(minimum, active.Number)); *here.minimum < minimum {
		p.last = append(p.last, func() { // the other changes to the key count as applied; see absorbing
			p.note(&p.plan.Skipped, tablesByName[tableVersions], active, fmt.Sprintf("is still the active version, so the "+
				"backup's minimum version does not apply; rotate its key, then raise the minimum version to %d", minimum))
		})
	}
	return writes
}

// activating returns the write that makes a version of the backup active. Its "next" is nil if that is impossible.
func (p *planner) activating(v *keys.Version) write {
	t := tablesByName[tableVersions]
	current := p.result.Tenant(v.Tenant).Version(v.ID)
	switch {
	case current == nil && !p.deletedHere(t, v) && !isRetired(p.txn, v):
		return p.addingVersion(v, true)
	case current == nil || current.State != keys.Deactivated || current.DestroyAt != 0:
		return write{}
	}
	next := *current
	next.State, next.DeactivatedAt, next.Leased = keys.Active, 0, charge(max(current.Leased, v.Leased))
	return p.changing(tableVersions, current, &next, v.Stamps, diverged)
}

// mergedKey applies a merged context or named key. "numbered" is the record with only its version numbers merged.
func (p *planner) mergedKey(table string, current, numbered, next, backup any, o order, activation []write) {
	if len(activation) > 0 {
		if p.change("continues with the backup's newer version, because its active version was withdrawn",
			p.changing(table, current, next, stamp.Set{}, diverged), activation...) {
			withdrawn := activation[0]
			p.note(&p.plan.Changed, withdrawn.table, withdrawn.next, versionChange(withdrawn.old.(*keys.Version), withdrawn.next.(*keys.Version)))
			if w := activation[1]; w.old == nil {
				p.noteAdded(w, "is restored")
			}
			return
		}
		next = numbered
	}
	p.merged(table, p.amend(table, current, numbered), next, backup, o)
}

func mergeContext(p *planner, current, backup *entity.Context, o order) {
	numbered, next := *current, *current
	p.raiseNumbers(&numbered.Versions, &numbered.Reserved, backup.Versions, backup.Reserved)
	switched := *current
	switched.Algorithm, switched.Format = backup.Algorithm, backup.Format
	mayActivate := switched.AllowsOwnAlgorithm() && switched.Validate() == nil
	activation := p.mergeNumbers(contextNumbers(&next), contextNumbers(backup), o, mayActivate)
	if len(activation) > 0 {
		next.Algorithm, next.Format = backup.Algorithm, backup.Format
	}
	if p.applies(o) {
		p.restrictContext(&next, backup, o)
	}
	if changed := next; p.differs(&numbered, &changed) {
		next.Revision++
	}
	p.mergedKey(tableContexts, current, &numbered, &next, backup, o, activation)
}

// restrictContext applies a backup's settings to a context. It leaves the rotation settings alone, because a shorter
// period could cause a rotation.
func (p *planner) restrictContext(next, backup *entity.Context, o order) {
	before := *next
	if o != diverged {
		next.Description = backup.Description // but not the classification, which policies read
	}
	if o == rolledBack {
		next.SetAlgorithmPolicy(backup)
		next.Status, next.SelfService = backup.Status, backup.SelfService
		next.Consistency, next.ClientKeySeconds = backup.Consistency, backup.ClientKeySeconds
	} else {
		next.NarrowAlgorithmPolicy(backup)
		next.Status, next.SelfService = stricterStatus(next.Status, backup.Status), next.SelfService && backup.SelfService
		next.Consistency, next.ClientKeySeconds = max(next.Consistency, backup.Consistency), min(next.ClientKeySeconds, backup.ClientKeySeconds)
	}
	if !next.AllowsOwnAlgorithm() || next.Validate() != nil {
		next.SetAlgorithmPolicy(&before)
		p.note(&p.plan.Skipped, tablesByName[tableContexts], next, "keeps its algorithm policy, because the backup's would not allow its current algorithm")
	}
	if next.Transit != nil && backup.Transit != nil {
		t := editTransitKey(next)
		t.DeletionAllowed = backup.Transit.DeletionAllowed && (t.DeletionAllowed || o == rolledBack)
		t.Deleted = t.Deleted || o.lostChanges() && backup.Transit.Deleted && !p.keepsVersionOf(next)
		if o.lostChanges() { // the active version must still encrypt
			t.MinEncryption = max(t.MinEncryption, min(backup.Transit.MinEncryption, p.activeNumber(next)))
		}
	}
}

// activeNumber returns the number of a transit key's active version, which the current step may be adding.
func (p *planner) activeNumber(c *entity.Context) uint32 {
	tenant, id := p.result.Tenant(c.Tenant), c.ActiveKey
	if o := tenant.NamedKey(c.Name); o != nil && !c.Transit.Type.Symmetric() {
		id = o.ActiveKey
	}
	if v := cmp.Or(tenant.Version(id), p.backup.Tenant(c.Tenant).Version(id)); v != nil {
		return v.Number
	}
	return 0
}

// keepsVersionOf reports whether the restore leaves any version of a transit key without a deadline. The key must then
// not count as deleted.
func (p *planner) keepsVersionOf(c *entity.Context) bool {
	return slices.ContainsFunc(all[keys.Version](p.txn, tableVersions, indexContext, c.Tenant, c.Name), func(v *keys.Version) bool {
		if then := p.backup.Tenant(c.Tenant).Version(v.ID); then != nil {
			v = p.restrictedVersion(v, then)
		}
		return ofTransitKey(c, v) && v.State != keys.Destroyed && v.DestroyAt == 0
	})
}

func restoreNamedKey(p *planner, r *keys.NamedKey) {
	t := tablesByName[tableNamedKeys]
	context, gone := p.backupContext(r.Tenant, r.Context), p.isGone(tableContexts, r.Tenant, r.Context)
	orphan := gone && besideTransitKey(context, r.Name)
	switch current := p.result.Tenant(r.Tenant).NamedKey(r.Name); {
	case orphan && current == nil:
		p.restoreOrphan(r)
	case orphan:
		p.skipKey(t, r, "is not restored, because its context is gone and another key has its name")
	case gone && p.deletedHere(tablesByName[tableContexts], context):
		p.staysDeleted(t, r)
	case gone:
		p.skipKey(t, r, "is not restored, because its context cannot be restored")
	case current == nil:
		next := *r
		if active := p.backup.Tenant(r.Tenant).Version(r.ActiveKey); active != nil && !r.Disabled &&
			p.blocksInBackup(active)&^blocksOf(p.result, active)&contextDisabled != 0 {
			next.Disabled = true
		}
		if p.addKey(tableNamedKeys, &next, r.Tenant, r.ActiveKey); next.Disabled != r.Disabled && !p.isGone(tableNamedKeys, r.Tenant, r.Name) {
			p.note(&p.plan.Kept, t, r, "remains unusable: it is disabled, because its context is disabled in the backup")
		}
	case current.Context != r.Context || current.Algorithm != r.Algorithm || current.Protection != r.Protection:
		p.skipKey(t, r, "is not restored, because a key of another kind has its name")
	default:
		next := *current
		p.shareName(tableNamedKeys, current, &next, namedKeyNumbers(&next), namedKeyNumbers(r))
		p.noteLostBlocks(p.backup.Tenant(r.Tenant).NamedKeyVersions(r.Name))
	}
}

func mergeNamedKey(p *planner, current, backup *keys.NamedKey, o order) {
	numbered, next := *current, *current
	p.raiseNumbers(&numbered.Versions, &numbered.Reserved, backup.Versions, backup.Reserved)
	activation := p.mergeNumbers(namedKeyNumbers(&next), namedKeyNumbers(backup), o, true)
	if p.applies(o) {
		next.Disabled = backup.Disabled || next.Disabled && o != rolledBack
	}
	p.mergedKey(tableNamedKeys, current, &numbered, &next, backup, o, activation)
}

// addingVersion returns the write that adds a lost version, as its key's active version or only for decryption.
func (p *planner) addingVersion(v *keys.Version, active bool) write {
	next, tenant := *v, p.result.Tenant(v.Tenant)
	if !active && (v.State == keys.Active || v.State == keys.PreActivation) {
		next.State, next.DeactivatedAt = keys.Deactivated, p.At
	}
	if c := tenant.Context(v.Context); c != nil && c.TransitDeleted() && ofTransitKey(c, v) {
		if p.scheduleVersion(&next); next.DestroyAt != v.DestroyAt {
			p.joinsDeletion(tableVersions, &next, &next.Stamps)
		}
	}
	if !active && next.State == keys.Deactivated && next.DestroyAt == 0 && p.blocksInBackup(v)&^blocksOf(p.result, v) != 0 {
		next.State, next.Reason = keys.Suspended, "blocked in a restored backup"
	}
	next.Shadowed = tenant.VersionNumbered(v.Context, v.KeyName, v.Number) != nil
	return p.adding(tableVersions, &next)
}

// blocks is a set of the settings of a key that block a version. Each can be lifted separately.
type blocks uint8

const (
	contextDisabled blocks = 1 << iota
	keyDisabled
	belowMinimum
)

func blocksOf(in *View, v *keys.Version) (found blocks) {
	c, o := in.Tenant(v.Tenant).Context(v.Context), in.Tenant(v.Tenant).NamedKey(v.KeyName)
	if c != nil && c.Status != entity.Enabled {
		found |= contextDisabled
	}
	if o != nil && o.Disabled {
		found |= keyDisabled
	}
	if o != nil && v.Number < o.MinimumVersion || o == nil && c != nil && v.Number < c.MinimumVersion {
		found |= belowMinimum
	}
	return found
}

// retiredMasterKey completes the line of the plan for key material that cannot be decrypted.
const retiredMasterKey = "is not restored, because its master key was retired"

func restoreVersion(p *planner, v *keys.Version) {
	contextGone := p.isGone(tableContexts, v.Tenant, v.Context) && !besideTransitKey(p.backupContext(v.Tenant, v.Context), v.KeyName)
	switch {
	case contextGone || p.isGone(tableNamedKeys, v.Tenant, v.KeyName):
		if v.State == keys.Destroyed { // another backup may have the version in a key that can be restored
			p.mark(v.Tenant, tombstoneID(tablesByName[tableVersions], v))
		}
	case v.State != keys.Destroyed && isRetired(p.txn, v):
		p.skipKey(tablesByName[tableVersions], v, retiredMasterKey)
	default:
		p.addAs("is restored", p.addingVersion(v, false))
	}
}

// scheduleVersion schedules the destruction of a version, which the cluster may have used since the backup's state
// destroyed it.
func (p *planner) scheduleVersion(v *keys.Version) {
	if v.State == keys.Destroyed || v.DestroyAt != 0 {
		return
	}
	if !v.State.MayBecome(keys.Destroyed) {
		v.State, v.DeactivatedAt = keys.Deactivated, p.At
	}
	v.DestroyAt, v.Reason = p.deadline(v.Tenant), cmp.Or(v.Reason, restoredDestruction)
}

// restoredDestruction is the reason for a destruction that a restore schedules.
const restoredDestruction = "destroyed in a restored backup"

// restrictedVersion returns a copy of a version with the restrictions that only the backup knows. A destruction and a
// compromise cannot be reversed, so they apply even if the stamps suggest that the cluster has seen them.
func (p *planner) restrictedVersion(current, backup *keys.Version) *keys.Version {
	next, lost := *current, p.orderOf(current.Stamps, backup.Stamps).lostChanges()
	switch {
	case lost && backup.State == keys.Deactivated && (current.TransitFormat || current.WithHMACKey) &&
		current.Superseded(p.cluster.Tenant(current.Tenant)) && !backup.Superseded(p.backup.Tenant(backup.Tenant)):
		next.DeactivatedAt = backup.DeactivatedAt // so that key_version can no longer select it
	case current.State == keys.Destroyed || current.State == keys.Compromised || current.State == backup.State:
	case backup.State == keys.Compromised, lost && backup.State == keys.Suspended && current.DestroyAt == 0:
		next.State, next.Reason = backup.State, backup.Reason
	case lost && backup.State == keys.Deactivated && current.State == keys.Active && activeKey(p.backup.txn, backup) == backup.ID:
		next.State, next.DeactivatedAt, next.Reason = backup.State, backup.DeactivatedAt, backup.Reason // not by a rotation
	}
	if backup.State == keys.Destroyed || lost && backup.DestroyAt != 0 {
		p.scheduleVersion(&next)
	}
	return &next
}

func mergeVersion(p *planner, current, backup *keys.Version, o order) {
	t := tablesByName[tableVersions]
	if backup.State != keys.Destroyed {
		p.noteCancellation(tableVersions, current, backup, o)
	}
	if counted := *current; backup.Leased > current.Leased {
		if counted.Leased = charge(backup.Leased); p.step(write{t, current, &counted}) {
			current = &counted
			p.note(&p.plan.Kept, t, current, "is charged an allowance for messages that were lost from its count")
		}
	}
	next := p.restrictedVersion(current, backup)
	text := versionChange(current, next)
	if next.State != keys.Active && current.State == keys.Active {
		text += "; rotate its key to encrypt again"
	}
	w := p.changing(tableVersions, current, next, backup.Stamps, diverged)
	if w.next == nil && (current.State != backup.State || current.DestroyAt != 0 && backup.DestroyAt == 0) {
		p.note(&p.plan.Kept, t, current, "remains "+versionCondition(current))
	}
	p.change(text, w)
}

func versionChange(current, next *keys.Version) string {
	if next.DestroyAt != current.DestroyAt {
		return scheduledAsInBackup
	}
	return "becomes " + next.State.String()
}

const scheduledAsInBackup = "is scheduled for destruction, as in the backup"

func versionCondition(v *keys.Version) string {
	if v.DestroyAt != 0 {
		return "scheduled for destruction"
	}
	return v.State.String()
}

// stricterStatus returns Enabled only if both statuses are Enabled.
func stricterStatus(a, b entity.Status) entity.Status {
	if a == entity.Enabled {
		return b
	}
	return a
}
