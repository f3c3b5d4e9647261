package state

import (
	"cmp"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// addingVersion returns the write that adds a lost version, as its key's active version or only for decryption.
func (p *planner) addingVersion(v *keys.Version, active bool) write {
	next := *v
	tenant := p.result.Tenant(v.Tenant)
	if !active && (v.State == keys.Active || v.State == keys.PreActivation) {
		p.deactivate(&next)
	}

	if c := tenant.Context(v.Context); c != nil && c.TransitDeleted() && ofTransitKey(c, v) {
		p.scheduleVersion(&next)
		if next.DestroyAt != v.DestroyAt {
			p.joinsDeletion(tableVersions, &next, &next.Stamps)
		}
	}

	keptForDecryption := !active && next.State == keys.Deactivated && next.DestroyAt == 0
	if keptForDecryption && p.blocksInBackup(v)&^blocksOf(p.result, v) != 0 {
		next.State = keys.Suspended
		next.Reason = restoredBlock
	}

	next.Shadowed = tenant.VersionNumbered(v.Context, v.KeyName, v.Number) != nil
	return p.adding(tableVersions, &next)
}

// deactivate ends the use of a version that no rotation has replaced, so its certification ends too.
func (p *planner) deactivate(v *keys.Version) {
	v.State = keys.Deactivated
	v.DeactivatedAt = p.At
	v.Certified = false
}

// restoredBlock is the reason for a suspension that stands in for a lost setting of the version's key.
const restoredBlock = "blocked in a restored backup"

// blocks is a set of the settings of a key that block a version. Each can be lifted separately.
type blocks uint8

const (
	contextDisabled blocks = 1 << iota
	keyDisabled
	belowMinimum
)

func blocksOf(in *View, v *keys.Version) (found blocks) {
	c := in.Tenant(v.Tenant).Context(v.Context)
	o := in.Tenant(v.Tenant).NamedKey(v.KeyName)

	if c != nil && c.Status != entity.Enabled {
		found |= contextDisabled
	}
	if o != nil && o.Disabled {
		found |= keyDisabled
	}

	belowKeyMinimum := o != nil && v.Number < o.MinimumVersion
	belowContextMinimum := o == nil && c != nil && v.Number < c.MinimumVersion
	if belowKeyMinimum || belowContextMinimum {
		found |= belowMinimum
	}

	return found
}

// retiredMasterKey completes the line of the plan for key material that cannot be decrypted.
const retiredMasterKey = "is not restored, because its master key was retired"

func restoreVersion(p *planner, v *keys.Version) {
	contextGone := p.isGone(tableContexts, v.Tenant, v.Context) &&
		!besideTransitKey(p.backupContext(v.Tenant, v.Context), v.KeyName)

	switch {
	case contextGone || p.isGone(tableNamedKeys, v.Tenant, v.KeyName):
		if v.State == keys.Destroyed { // another backup may have the version in a key that can be restored
			p.mark(v.Tenant, tombstoneID(tablesByName[tableVersions], v))
		}
	case v.State != keys.Destroyed && isRetired(p.txn, v):
		p.skipKey(tablesByName[tableVersions], v, retiredMasterKey)
	default:
		w := p.addingVersion(v, false)
		added := p.addAs("is restored", w)
		if added && w.next.(*keys.Version).State == keys.Suspended && v.State != keys.Suspended {
			p.review(w.table, w.next, "is suspended, because the backup blocks it by a setting that its key lacks here")
		}
	}
}

// scheduleVersion schedules the destruction of a version, which the cluster may have used since the backup's state
// destroyed it.
func (p *planner) scheduleVersion(v *keys.Version) {
	if v.State == keys.Destroyed || v.DestroyAt != 0 {
		return
	}

	if !v.State.MayBecome(keys.Destroyed) {
		p.deactivate(v)
	}

	v.DestroyAt = p.deadline(v.Tenant)
	v.Reason = cmp.Or(v.Reason, restoredDestruction)
	if then := p.backup.Tenant(v.Tenant).Version(v.ID); then != nil {
		v.DestroyAt = max(v.DestroyAt, then.DestroyAt)
		v.Destruction = then.Destruction
	}
}

// restoredDestruction is the reason for a destruction that a restore schedules.
const restoredDestruction = "destroyed in a restored backup"

// restrictedVersion returns a copy of a version with the restrictions that only the backup knows. A destruction, a
// compromise and a withdrawal cannot be reversed, so they apply even if the stamps suggest that the cluster has seen
// them.
func (p *planner) restrictedVersion(current, backup *keys.Version) *keys.Version {
	next := *current
	lost := p.orderOf(current.Stamps, backup.Stamps).lostChanges()

	lostDeactivation := lost && backup.State == keys.Deactivated
	lostSuspension := lost && backup.State == keys.Suspended
	servesTransit := current.TransitFormat || current.WithHMACKey && !current.Resealed
	switch {
	case lostDeactivation && servesTransit &&
		current.Superseded(p.cluster.Tenant(current.Tenant)) && !backup.Superseded(p.backup.Tenant(backup.Tenant)):
		next.DeactivatedAt = backup.DeactivatedAt // so that key_version can no longer select it
	case current.State == keys.Destroyed || current.State == keys.Compromised || current.State == backup.State:
	case backup.State == keys.Compromised, lostSuspension && current.DestroyAt == 0:
		next.State = backup.State
		next.Reason = backup.Reason
		next.Deleted = false
	case lostDeactivation && current.State == keys.Active && activeKey(p.backup.txn, backup) == backup.ID:
		next.State = backup.State // not by a rotation
		next.DeactivatedAt = backup.DeactivatedAt
		next.Reason = backup.Reason
		next.Deleted = backup.Deleted
	}

	if next.State != keys.Destroyed {
		next.Withdrawn = current.Withdrawn || backup.Withdrawn
	}

	// A version that is scheduled for destruction cannot be suspended, but must not sign if that is canceled.
	unsuspended := backup.State == keys.Suspended && next.State == keys.Deactivated
	maySignLater := (next.Certified || next.Deleted) && next.State != keys.Active
	if lost && maySignLater && (unsuspended || p.endedInBackup(backup)) {
		next.Withdrawn = next.Withdrawn || unsuspended // or the Vault-compatible API could still select it
		next.Certified = false
		next.Deleted = false
	}

	if backup.State == keys.Destroyed {
		withdrawErased(&next)
	}
	lostSchedule := lost && backup.DestroyAt != 0
	if backup.State == keys.Destroyed || lostSchedule {
		p.scheduleVersion(&next)
	}

	return &next
}

// withdrawErased keeps a version that the backup's state has erased from signing again if its destruction is canceled.
// The erased record no longer shows whether the version was compromised.
func withdrawErased(v *keys.Version) {
	maySignLater := v.Certified || v.Deleted
	if v.State != keys.Destroyed && maySignLater {
		v.Withdrawn = true
		v.Deleted = false
	}
}

// endedInBackup reports whether an administrator or a restore has deactivated a version of the backup.
func (p *planner) endedInBackup(v *keys.Version) bool {
	return v.State == keys.Deactivated && !v.Deleted && !v.KeepsSigning() && !v.Superseded(p.backup.Tenant(v.Tenant))
}

func keepOfVersion(next, current *keys.Version) {
	next.Context = current.Context
	next.FormerContext = current.FormerContext
	next.KeyName = current.KeyName
	next.TakeForm(current)
	next.Leased = current.Leased
	next.Shadowed = current.Shadowed
	next.Withdrawn = next.Withdrawn || current.Withdrawn
}

func takeVersion(p *planner, current, next, backup *keys.Version) bool {
	c := p.result.Tenant(next.Tenant).Context(next.Context)
	active := activeKey(p.txn, current) == current.ID

	switch {
	case current.State == keys.Destroyed || backup.State == keys.Destroyed,
		current.State == keys.Compromised && backup.State != keys.Compromised,
		current.State == keys.Suspended && current.Reason == restoredBlock,
		next.DestroyAt == 0 && c != nil && c.TransitDeleted() && ofTransitKey(c, next):
		return false
	case next.State == keys.Active && !active:
		next.State = keys.Deactivated
		next.DeactivatedAt = cmp.Or(current.DeactivatedAt, p.At)
		next.Certified = current.Certified
	case current.State == keys.Active && activeKey(p.backup.txn, backup) != backup.ID: // the rotation has not returned
		return false
	}

	current = p.chargeLostMessages(current, backup)
	next.Leased = current.Leased

	if next.State == keys.Active && current.State != keys.Active {
		return p.take(tableVersions, current, next, backup, p.unchangedKey(current))
	}
	return p.take(tableVersions, current, next, backup)
}

// unchangedKey returns a write that changes nothing, but fails its step if the version's key has changed since the plan.
// A rotation does not write to a suspended version, so the version's own record cannot show it.
func (p *planner) unchangedKey(v *keys.Version) write {
	tenant := p.result.Tenant(v.Tenant)
	if v.KeyName != "" {
		key := tenant.NamedKey(v.KeyName)
		return write{tablesByName[tableNamedKeys], key, key}
	}

	context := tenant.Context(v.Context)
	return write{tablesByName[tableContexts], context, context}
}

// chargeLostMessages raises a version's message count above the backup's, and returns the resulting record.
func (p *planner) chargeLostMessages(current, backup *keys.Version) *keys.Version {
	if backup.Leased <= current.Leased {
		return current
	}

	t := tablesByName[tableVersions]
	counted := *current
	counted.Leased = charge(backup.Leased)
	if !p.step(write{t, current, &counted}) {
		return current
	}

	p.note(&p.plan.Kept, t, current, "is charged an allowance for messages that were lost from its count")
	return &counted
}

func mergeVersion(p *planner, current, backup *keys.Version, _ order) {
	t := tablesByName[tableVersions]
	current = p.chargeLostMessages(current, backup)

	next := p.restrictedVersion(current, backup)
	text := versionChange(current, next)
	if next.State != keys.Active && current.State == keys.Active {
		text += "; rotate its key to encrypt again"
	}

	w := p.changing(tableVersions, current, next, backup.Stamps, diverged)
	scheduledOnlyHere := current.DestroyAt != 0 && backup.DestroyAt == 0
	differsFromBackup := current.State != backup.State || scheduledOnlyHere
	if w.next == nil && differsFromBackup {
		p.note(&p.plan.Kept, t, current, "remains "+versionCondition(current))
	}
	p.change(text, w)
}

func versionChange(current, next *keys.Version) string {
	signingChanged := next.Withdrawn != current.Withdrawn || next.Certified != current.Certified
	switch {
	case next.DestroyAt != current.DestroyAt:
		return scheduledAsInBackup
	case next.State == current.State && signingChanged:
		return "cannot sign after a rotation"
	default:
		return "becomes " + next.State.String()
	}
}

const scheduledAsInBackup = "is scheduled for destruction, as in the backup"

func versionCondition(v *keys.Version) string {
	if v.DestroyAt != 0 {
		return "scheduled for destruction"
	}
	return v.State.String()
}
