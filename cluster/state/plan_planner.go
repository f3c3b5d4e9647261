package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// planner computes the steps of an in-place restore. It tries each step on a private copy of the cluster's state, with
// the code that the state machine runs.
type planner struct {
	entity.RestoreOptions
	cluster, backup *side // the two states before this plan; they decide what was lost or deleted
	source          *Backup
	txn             *memdb.Txn // the cluster's state after the steps so far; it decides what is left to write
	result          *View      // a view of txn
	fork            *fork
	now             stamp.Stamp // stamps the changes that the restore makes
	origin          uint64      // of the cluster's history
	reused          uint64      // the history whose stamps a disk rollback has reused, or 0; only a rehearsal sets it

	unseen bool            // the backup has writes that the cluster has not seen
	chosen map[string]bool // the set of UseBackupKeys

	undecided map[string]bool // the two versions of each lost rotation that the operator has not chosen
	loggedOut *logouts

	plan entity.RestorePlan
	emit func(step command.RestoreStep, size int) error // nil for a rehearsal
	err  error

	// A change that is rejected at first is tried again at the end, because a later record may make it possible. For
	// example, an owner can be disabled only after the lost successor is back.
	retries []func()
	retry   func()   // plans the current record again; nil during the retries
	last    []func() // plans the steps that must follow all others
	reviews []func() // reports what has not come back, without counting as a failed change; see absorbing

	gone    map[recordKey]bool                  // owners of keys that are in the backup and do not come back
	blocked map[string]bool                     // versions that noteLostBlocks has reported
	spared  map[string]bool                     // caches spares
	erased  map[entity.SecretRef]entity.Numbers // caches the backup's erasedVersions
	masters map[uint32]uint32                   // maps the numbers of the backup's imported master keys to the cluster's

	replaced map[string]*keys.LegacyKey // the replaced imported key versions that the plan adds; txn does not show them
	orphaned map[recordKey]bool         // caches disableHolder
	imported map[[2]string]bool         // by tenant and context; see storeFirstImport

	hasOrphanedImports bool // keys are waiting for restoreOrphanedImports
}

// plan plans the restore that has begun in a state. txn must be a private copy of that state.
func (b *Backup) plan(
	current *View, txn *memdb.Txn, o entity.RestoreOptions, loggedOut *logouts, emit func(command.RestoreStep, int) error,
) (entity.RestorePlan, error) {
	here := historyOf(txn)
	there := b.history()
	shared := map[entity.SecretRef]uint32{}
	p := &planner{
		RestoreOptions: o,

		cluster: &side{View: current, seen: here.vector(), unstamped: here.Unstamped, shared: shared},
		backup:  &side{View: b.view, isBackup: true, seen: there.vector(), unstamped: there.Unstamped, shared: shared},
		source:  b,
		txn:     txn,
		result:  &View{txn: txn},
		fork:    &fork{from: b.view, history: here.Now.History, at: o.At, waitFrom: o.WaitFrom},
		now:     here.restoreStamp(),
		origin:  here.origin(),
		emit:    emit,

		loggedOut: loggedOut,
		chosen:    map[string]bool{},
		undecided: map[string]bool{},
		gone:      map[recordKey]bool{},
		blocked:   map[string]bool{},
		spared:    map[string]bool{},
		erased:    map[entity.SecretRef]entity.Numbers{},
		masters:   map[uint32]uint32{},
		replaced:  map[string]*keys.LegacyKey{},
		orphaned:  map[recordKey]bool{},
		imported:  map[[2]string]bool{},
	}

	p.cluster.other = p.backup
	p.backup.other = p.cluster
	p.cluster.sawAll = here.vector().Covers(there.vector()...)
	p.backup.rewound = rewoundHistory(here, there)
	if historyOf(b.view.txn) == nil {
		p.cluster.recall(b)
	}
	p.backup.recallSources()

	for _, key := range o.UseBackupKeys {
		p.chosen[key] = true
	}
	p.unseen = !p.cluster.seen.Covers(there.vector()...) || p.lostOnlyDeletions(here, there)

	p.noteReusedStamps(here, there)
	p.planRecords()
	if p.unseen && !p.RollBack {
		p.mark("", p.recoveryID())
	}

	return p.plan, cmp.Or(p.err, b.view.DiskKeyError(), current.DiskKeyError())
}

func (p *planner) planRecords() {
	aligned := p.backup.fork()
	displaced := p.alignKeyNames(aligned)
	displacedKeys := p.alignNamedKeys(aligned)
	p.recoverTenantNames()

	byClass := func(a, b table) int { return cmp.Compare(a.class, b.class) }
	for _, t := range slices.SortedStableFunc(slices.Values(tables), byClass) {
		if t.class.restored() {
			t.plan().planRestore(p)
		}
	}

	p.retry = nil
	for _, retry := range p.retries {
		retry()
	}
	for _, plan := range p.last {
		plan()
	}
	p.endRegistrations(p.endsAccessOf)
	p.recoverAccessEnded()
	for _, review := range p.reviews {
		if p.emit == nil {
			review()
		}
	}

	for _, c := range displaced {
		p.returnName(c)
		p.restrictSuccessor(c)
	}
	for _, o := range displacedKeys {
		p.assignKeyName(o)
	}

	p.restoreOrphanedImports()
	p.noteNeverRestored()
	p.noteSharedLabels()
	p.noteOpenPasswordConflicts()
	p.noteDualControl()
}

func (p *planner) hasTenant(id string) bool { return p.result.Tenant(id).Record() != nil }

// spares reports whether the restore leaves the records of a tenant alone, because the backup lacks the tenant and the
// tenant has keys or secrets of its own.
func (p *planner) spares(tenant string) bool {
	if spared, known := p.spared[tenant]; known {
		return spared
	}

	spared := false
	if p.backup.Tenant(tenant).Record() == nil {
		t := p.cluster.Tenant(tenant)
		hasKeys := len(t.Versions())+len(t.LegacyMasters()) > 0
		spared = hasKeys || t.hasSecretStores()
	}

	p.spared[tenant] = spared
	return spared
}

// deletedHere reports whether the cluster deleted a record that only the backup has. In doubt, access counts as revoked.
func (p *planner) deletedHere(t *table, record any) bool {
	if !t.hasStamps {
		return false
	}

	tenant := t.tenantOf(record)
	unstampedNonKey := t.stampsOf(record).Born.IsZero() && !t.class.holdsKeys()
	if unstampedNonKey && markedDeleted(p.cluster.txn, tenant, p.arrivalID()) {
		return markedDeleted(p.cluster.txn, tenant, tombstoneID(t, record))
	}

	deleted, certain := p.cluster.deleted(t, record)
	if deleted || certain {
		return deleted
	}
	return p.cluster.Tenant(tenant).Record() != nil
}

// arrivalID marks, in the table of tombstones, a tenant without stamps that this backup brought to this cluster. The
// cluster then never had the tenant's records before protocol version 5, so there is no doubt about them.
func (p *planner) arrivalID() string {
	return fmt.Sprintf("+%x/%x", p.origin, p.source.Digest[:16])
}

// mark adds a tombstone.
func (p *planner) mark(tenant, id string) {
	if !markedDeleted(p.txn, tenant, id) {
		p.step(write{table: tablesByName[tableDeleted], next: &deletedRecord{Tenant: tenant, Version: id}})
	}
}

// skipKey reports key material that cannot be restored.
func (p *planner) skipKey(t *table, record any, text string) {
	p.plan.SkipsKeys = true
	p.leaveOut(t, record)
	p.note(&p.plan.Skipped, t, record, text)
}

func (p *planner) certainlyDeletedHere(t *table, record any) bool {
	deleted, _ := p.cluster.deleted(t, record)
	return deleted
}

func (p *planner) staysDeleted(t *table, record any) {
	p.leaveOut(t, record)
	switch {
	case t.class == classAccess && p.isReused(t.stampsOf(record).Born):
		p.review(t, record, "is only in the backup, and was either lost or deleted; create it again if you need it")
	case t.class != classCredential || t.name == tableBindings:
		p.noteDeleted(t, record, remainsDeleted)
	}
}

// joinsDeletion stamps and reports a lost version that got a deadline, because the cluster has deleted what holds it.
func (p *planner) joinsDeletion(table string, record any, set *stamp.Set) {
	set.Changed = p.now
	p.note(&p.plan.Skipped, tablesByName[table], record,
		"belongs to a deleted key, secret or store and is scheduled for destruction; cancel that to keep it")
}

func (p *planner) keepNewer(t *table, record any) {
	p.note(&p.plan.Kept, t, record, "is newer than the backup and is kept")
}

// leaveOut records that a record of the backup does not come back, and so neither do the keys that it owns.
func (p *planner) leaveOut(t *table, record any) {
	if t.class == classKeyOwner {
		p.gone[keyOf(t.name, record)] = true
	}
}

// isGone reports whether a key owner in the backup does not come back. The cluster may have another with its name.
func (p *planner) isGone(table string, id ...string) bool {
	key := recordKey{table: table}
	for _, part := range id {
		key.id += part + "\x00"
	}
	return p.gone[key]
}

func (p *planner) orderOf(current, backup stamp.Set) order {
	o := p.cluster.orderOf(current.Last(), backup.Last())

	// Only within one site does the same stamp imply the same contents, apart from rollbacks.
	eitherRolledBack := current.RolledBack || backup.RolledBack
	sameStamp := current.Last() == backup.Last()
	if o == backupOlder && eitherRolledBack && sameStamp && p.source.history().origin() == p.origin {
		return rolledBack
	}
	return o
}

// applies reports whether the restore takes restrictions from the backup's version of a record.
func (p *planner) applies(o order) bool { return o.lostChanges() || p.RollBack }

// step applies writes to the planner's state and emits them, or reports that the state machine would not accept them.
func (p *planner) step(writes ...write) bool {
	encoded, size := encodeStep(p.txn, writes)
	if w := writes[len(writes)-1]; w.table.name == tableLegacy { // the other writes only guard it
		if !admissible(p.txn, w) || !consistent(p.txn, w.table, w.next) {
			return false
		}
		p.storeFirstImport(w)
	} else if size > maxStepBytes+ExtraStepBytes || !applyStep(p.txn, writes) {
		return false
	}

	p.emitStep(encoded, size)
	return true
}

func (p *planner) emitStep(step command.RestoreStep, size int) {
	if p.emit != nil && p.err == nil {
		p.err = p.emit(step, size)
	}
}

// adding returns the write that takes a lost record from the backup. Its "next" is nil if the record is never copied.
func (p *planner) adding(table string, record any) write {
	t := tablesByName[table]
	return write{table: t, next: t.plan().fromBackup(p.fork, record)}
}

// add restores a lost record, together with any further writes, and reports whether it could.
func (p *planner) add(table string, record any, with ...write) bool {
	return p.addAs("is restored", p.adding(table, record), with...)
}

// addAs is like add. The text completes the sentence "the record ..." in the plan; if it is empty, the plan omits it.
func (p *planner) addAs(text string, w write, with ...write) bool {
	if w.next == nil {
		return false
	}

	const maxRenames = 100
	for n, first := 2, w.next; n < maxRenames && conflicts(p.txn, w.table, w.next); n++ {
		if next := w.table.plan().renamed(first, n); next != nil {
			w.next = next
			if n == 2 {
				text += "; it is renamed, because a current record has its name"
			}
		}
	}

	added := find(p.txn, w.table, w.next) == nil && p.step(append(with, w)...)
	if !added {
		p.leaveOut(w.table, w.next)
		p.note(&p.plan.Skipped, w.table, w.next,
			"is not restored, because it is invalid or conflicts with a current record")
		return false
	}

	p.noteAdded(w, text)
	return true
}

func (p *planner) noteAdded(w write, text string) {
	at := w.table.deadlineOf(w.next)
	hasDeadline := at != nil && *at != 0
	if text != "" && hasDeadline {
		if w.table.name == tableSecrets {
			text += "; it has a change that an owner can undo"
		} else {
			text += "; it is scheduled for destruction"
		}
	}

	p.note(&p.plan.Added, w.table, w.next, text)
}

// amend applies an update that users did not make and would not notice, and returns the resulting record.
func (p *planner) amend(table string, current, next any) any {
	if p.differs(current, next) && p.step(write{tablesByName[table], current, next}) {
		return next
	}
	return current
}

// changing returns the write that replaces a current record, with the stamps that say why. Its "next" is nil if there is
// nothing to write.
func (p *planner) changing(table string, current, next any, backup stamp.Set, o order) write {
	t := tablesByName[table]
	set := t.stampsOf(current)
	unchanged := bytes.Equal(encodedRecord(t.withStamps(next, set)), encodedRecord(current))
	endsRollback := set.RolledBack && o.lostChanges() // a lost change must end the chance to undo a rollback
	if unchanged && !endsRollback {
		return write{table: t, old: current}
	}

	return write{table: t, old: current, next: t.withStamps(next, p.mergedStamps(set, backup, o))}
}

// mergedStamps returns the stamps of a record that the restore has combined with its version in the backup.
func (p *planner) mergedStamps(set, backup stamp.Set, o order) stamp.Set {
	switch o {
	case backupOlder:
		set.RolledBack = true
	case rolledBack:
		set.RolledBack = backup.RolledBack
	case backupNewer:
		set.Changed = cmp.Or(backup.Changed, p.now)
		set.RolledBack = false
	case diverged:
		set.Changed = p.now
		set.RolledBack = false
	}
	return set
}

// change applies a write from "changing", together with any further writes. It returns false if the write is needed but
// impossible. The text completes the sentence "the record ..." in the plan.
func (p *planner) change(text string, w write, with ...write) bool {
	switch {
	case w.next == nil:
	case p.step(append(with, w)...):
		p.noteChange(w, text)
	case !p.postpone():
		p.note(&p.plan.Skipped, w.table, w.old, "is not changed, because the result would be invalid or leave "+
			"the tenant without an owner or the appliance without an operator")
		return false
	}
	return true
}

// absorbing calls "merge" for a current record. If that applies lost changes, the record gets a new stamp even if it
// already had their restrictions. Otherwise, a third site that has lifted the record's own restrictions would regard
// the lost ones as lifted too.
func (p *planner) absorbing(t *table, current any, backup stamp.Set, o order, merge func()) {
	retries := len(p.retries)
	skipped := p.plan.Skipped.Count
	merge()

	hasLostChanges := t.hasStamps && o.lostChanges() && !p.cluster.sawAll
	postponedOrSkipped := len(p.retries) != retries || p.plan.Skipped.Count != skipped
	if !hasLostChanges || postponedOrSkipped {
		return
	}

	now := find(p.txn, t, current)
	set := t.stampsOf(current)
	next := p.mergedStamps(set, backup, o)
	keptItsStamps := now != nil && t.stampsOf(now) == set
	if keptItsStamps && next != set {
		p.step(write{t, now, t.withStamps(now, next)})
	}
}

// merged applies the result of combining two versions of a record.
func (p *planner) merged(table string, current, next, backup any, o order) bool {
	set := tablesByName[table].stampsOf(backup)
	w := p.changing(table, current, next, set, o)
	sameStamp := !set.Last().IsZero() && w.table.stampsOf(current).Last() == set.Last()
	if w.next == nil && !sameStamp {
		p.note(&p.plan.Kept, w.table, current, "keeps its current state")
	}

	return p.change(mergeTexts[o], w)
}

var mergeTexts = [...]string{
	backupOlder: "reverts to the backup where that is stricter",
	backupNewer: "takes the restrictions that were lost",
	diverged:    "takes the restrictions that were lost",
	rolledBack:  "returns to its state before an earlier restore",
}

// revoke applies the consequence of a deletion that only the backup knows.
func (p *planner) revoke(table string, current, next any, text string) {
	p.change("was deleted before the backup and "+text, p.changing(table, current, next, stamp.Set{}, diverged))
}

// dropRevoked is the "revoked" function of credentials.
func dropRevoked[R any](table string) func(*planner, *R) {
	return func(p *planner, r *R) {
		w := write{table: tablesByName[table], old: r}
		if p.step(w) {
			p.noteChange(w, "was revoked before the backup and is revoked")
		}
	}
}

// deadline returns the earliest time at which a record of a tenant may be destroyed if the restore schedules that.
func (p *planner) deadline(tenant string) int64 {
	delay := p.result.Tenant(tenant).Record().EffectiveSettings().DestructionDelay()
	return max(p.fork.deadline(), max(p.At, p.WaitFrom)+delay)
}

// differs reports whether two records have different contents.
func (*planner) differs(a, b any) bool { return !bytes.Equal(encodedRecord(a), encodedRecord(b)) }

func encodeStep(txn *memdb.Txn, writes []write) (step command.RestoreStep, size int) {
	const overhead = 34
	for _, w := range writes {
		encoded := command.RestoreWrite{Table: w.table.number, Old: encodedRecord(w.old), New: encodedRecord(w.next)}
		encoded.Context = contextCreatedAt(txn, w)
		step.Writes = append(step.Writes, encoded)
		size += len(encoded.Old) + len(encoded.New) + overhead
	}
	return step, size
}
