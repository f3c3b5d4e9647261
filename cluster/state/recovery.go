package state

import (
	"bytes"
	"errors"
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// recoveryClass says what recovery does with a kind of record. An in-place restore handles the classes in this order, so
// that a record follows those that it refers to.
type recoveryClass uint8

const (
	// classLocal describes one cluster, such as its members. No restore copies it.
	classLocal recoveryClass = iota + 1
	// classEphemeral is used once, within minutes. No restore copies it, because it may have been used since.
	classEphemeral
	classMasterKey
	// classKeyOwner groups key material: a tenant, context, named key, secret store or secret.
	classKeyOwner
	classKey
	// classAccess grants or restricts access: a user, application, policy, issuer or legal hold.
	classAccess
	// classCredential is revoked by deleting its record.
	classCredential
	// classTombstone records a deletion or revocation.
	classTombstone
)

func (c recoveryClass) restored() bool  { return c >= classMasterKey }
func (c recoveryClass) holdsKeys() bool { return c == classKeyOwner || c == classKey }

// recovery declares what the state machine needs to recover records of type R, and is frozen like a rule. What a restore
// chooses to write is declared separately, in a restorePlan.
type recovery[R any] struct {
	class recoveryClass
	// stamps points to a record's stamps. It is nil if records are neither deleted individually nor changed by users.
	stamps func(*R) *stamp.Set
	// createdAt distinguishes records that have the same name and no stamps. Key material needs it if its name can be
	// used again.
	createdAt func(*R) int64
	// unmove gives a copy of a moved or renamed record its first primary key again.
	unmove func(*R)

	// admits, if set, is a further condition for a restore to write a record. old is nil if there is none yet.
	admits func(txn *memdb.Txn, old, next *R) bool
	// remove, if set, deletes a record of classAccess with those that depend on it, or returns false if it must stay.
	remove func(txn *memdb.Txn, r *R) bool
	// replaced, if set, applies the side effects of a restore's change to a record.
	replaced func(txn *memdb.Txn, old, next *R)

	// forked, if set, edits a record whose later writes may have been lost, so that they cannot conflict with new ones.
	forked func(f *fork, r *R)
}

func (r *recovery[R]) validate() error {
	switch {
	case r.class == 0:
		return errors.New("a recovery class is required")
	case r.stamps != nil && !r.class.restored():
		return errors.New(`only the classes that a restore copies can have "stamps"`)
	}
	return nil
}

// The kinds are declared by now, because Go initializes files in the order of their names.
func init() {
	declarePlan(tableApplications, applicationPlan())
	declarePlan(tableApprovals, approvalPlan())
	declarePlan(tableAuditHolds, auditHoldPlan())
	declarePlan(tableBindings, bindingPlan())
	declarePlan(tableCertificates, certificatePlan())
	declarePlan(tableClusterSettings, clusterSettingsPlan())
	declarePlan(tableContexts, contextPlan())
	declarePlan(tableCustodians, custodiansPlan())
	declarePlan(tableDeleted, tombstonePlan())
	declarePlan(tableDeletedUsers, deletedUserPlan())
	declarePlan(tableInvitations, signInPlan[entity.Invitation](tableInvitations))
	declarePlan(tableIssuers, issuerPlan())
	declarePlan(tableLegacy, legacyKeyPlan())
	declarePlan(tableMasterKeys, masterKeyPlan())
	declarePlan(tableMasters, legacyMasterPlan())
	declarePlan(tableNamedKeys, namedKeyPlan())
	declarePlan(tablePolicies, policyPlan())
	declarePlan(tableRefresh, refreshPlan())
	declarePlan(tableRevoked, revokedTokenPlan())
	declarePlan(tableSecretStores, storePlan())
	declarePlan(tableSecretVersions, secretVersionPlan())
	declarePlan(tableSecrets, secretPlan())
	declarePlan(tableSessions, signInPlan[entity.Session](tableSessions))
	declarePlan(tableTenants, tenantPlan())
	declarePlan(tableTokens, tokenPlan())
	declarePlan(tableUsage, usagePlan())
	declarePlan(tableUsers, userPlan())
	declarePlan(tableVersions, versionPlan())

	for _, t := range tables {
		if t.class.restored() && t.plan() == nil {
			panic(fmt.Sprintf("cluster: table %q needs a call of declarePlan", t.name))
		}
	}
}

// restorePlan declares what a restore does with records of type R. Its functions get the planner's records, which they
// must not modify, and call the planner to write.
type restorePlan[R any] struct {
	kind *recordKind[R] // set by declarePlan

	// same reports whether two records with one primary key are the same record. It is needed if the key is a name,
	// which can be used again.
	same func(a, b *R) bool
	// moved, if set, finds a record that a restore has given another primary key in one of the two states.
	moved func(txn *memdb.Txn, r *R) *R
	// trace reports whether a state that lacks a record shows that it deleted it; see side.deleted.
	trace func(in *side, r *R) bool

	// lost and deleted handle a record that only the backup has. By default, a deleted record stays deleted.
	lost, deleted func(p *planner, backup *R)
	// A record that only the backup has changed is taken whole. keep, if set, copies into that record the bookkeeping
	// that each state does for itself. whole, if set, adjusts and writes the result, or returns false to decline.
	keep  func(next, current *R)
	whole func(p *planner, current, next, backup *R) bool
	// erased, if set, reports whether a record is what remains of destroyed key material.
	erased func(*R) bool
	// both handles any other record that differs between the cluster and the backup.
	both func(p *planner, current, backup *R, o order)
	// revoked and newer handle a record that only the cluster has: one that the backup's state has deleted, and one that
	// it never had. By default, a newer record is left alone.
	revoked, newer func(p *planner, current *R)

	// rename gives a lost record its nth alternative name, if the cluster has another record with its name.
	rename func(r *R, n int)
	// copied, if set, edits the copy of a record that a restore takes from a backup, or returns false to leave it out.
	copied func(r *R, at int64) bool
}

// tablePlan is a restorePlan without its type parameter.
type tablePlan interface {
	planRestore(p *planner)
	compare(cluster, backup *side, d *entity.BackupDifference)
	isSame(a, b any) bool
	traceIn(s *side, record any) bool
	renamed(record any, n int) any
	fromBackup(f *fork, record any) any
}

var plansByTable = map[string]tablePlan{}

// plan returns the table's plan, or nil if no restore copies its records.
func (t table) plan() tablePlan { return plansByTable[t.name] }

// declarePlan sets the plan of a table, and panics if the declaration is invalid.
func declarePlan[R any](table string, r restorePlan[R]) {
	r.kind = tablesByName[table].declaration.(*recordKind[R])
	if err := r.validate(); err != nil {
		panic(fmt.Sprintf("cluster: restore plan of table %q: %v", table, err))
	}

	plansByTable[table] = &r
}

// validate returns an error unless the declaration says what to do in every case that can occur.
func (r *restorePlan[R]) validate() error {
	rules := r.kind.recovery
	hasStamps := rules.stamps != nil
	stampedKeys := hasStamps && rules.class.holdsKeys()

	switch {
	case !rules.class.restored():
		return errors.New("no restore copies the kind's class")
	case r.lost == nil || r.both == nil:
		return errors.New(`"lost" and "both" are required`)
	case hasStamps != (r.revoked != nil):
		return errors.New(`"stamps" and "revoked" must be declared together`)
	case r.moved != nil && rules.unmove == nil:
		return errors.New(`"moved" needs "unmove"`)
	case stampedKeys && r.trace == nil:
		return errors.New(`key material needs "trace"`)
	case stampedKeys && r.same != nil && rules.createdAt == nil:
		return errors.New(`key material with a name needs "createdAt"`)
	}
	return nil
}

// ignore is a plan function that does nothing.
func ignore[R any](*planner, *R) {}

// keepCurrent is the "both" function of records that never change, or whose changes are not worth recovering.
func keepCurrent[R any](*planner, *R, *R, order) {}

// addLost is the "lost" function of records that come back as they are.
func addLost[R any](table string) func(*planner, *R) {
	return func(p *planner, r *R) { p.add(table, r) }
}

// planRestore calls the plan's functions for every record of the kind.
func (r *restorePlan[R]) planRestore(p *planner) {
	t := tablesByName[r.kind.name]
	if t.deletable(p.txn) { // first, because a lost record may have taken the name
		for record := range allRecords(p.cluster.txn, t.name) {
			if r.counterpart(p.backup.txn, t, record.(*R)) == nil {
				p.takeDeletion(t, record)
			}
		}
	}
	for record := range allRecords(p.backup.txn, t.name) {
		if p.err != nil {
			return
		}
		if tenant := t.tenantOf(record); tenant == "" || t.name == tableTenants || p.hasTenant(tenant) ||
			t.class == classMasterKey || t.class == classTombstone {
			p.retry = func() { r.planFromBackup(p, t, record.(*R)) }
			p.retry()
		}
	}
	if !t.hasStamps {
		return
	}
	for record := range allRecords(p.cluster.txn, t.name) {
		if p.err == nil && r.counterpart(p.backup.txn, t, record.(*R)) == nil {
			p.retry = func() { r.planFromCluster(p, t, record.(*R)) }
			p.retry()
		}
	}
}

// counterpart returns a state's version of a record from the other state, or nil.
func (r *restorePlan[R]) counterpart(txn *memdb.Txn, t *table, record *R) *R {
	if found, _ := find(txn, t, record).(*R); found != nil && r.isSame(found, record) {
		return found
	}
	if r.moved == nil {
		return nil
	}
	return r.moved(txn, record)
}

func (r *restorePlan[R]) planFromBackup(p *planner, t *table, backup *R) {
	if current := r.counterpart(p.txn, t, backup); current != nil {
		if !bytes.Equal(encodedRecord(current), encodedRecord(backup)) {
			r.planBoth(p, t, current, backup)
		}
		return
	}
	deleted := p.deletedHere(t, backup)
	changed := t.stampsOf(backup).Changed
	if deleted && t.class == classAccess && !changed.IsZero() && !p.cluster.saw(changed) {
		p.note(&p.plan.Skipped, t, backup, "has lost changes, but the cluster has deleted it")
	}
	switch {
	case !deleted:
		r.lost(p, backup)
	case r.deleted != nil && (t.class != classAccess || p.revives(t, backup)):
		r.deleted(p, backup)
	default:
		p.staysDeleted(t, backup)
	}
}

func (r *restorePlan[R]) planFromCluster(p *planner, t *table, before *R) {
	current, _ := find(p.txn, t, before).(*R)
	if current == nil || !r.isSame(current, before) || t.name != tableTenants && p.spares(t.tenantOf(before)) {
		return
	}
	switch deleted, _ := p.backup.deleted(t, before); {
	case deleted && p.takeDeletion(t, current): // its successor as an owner or operator is back
	case deleted:
		if t.class == classAccess && p.retry != nil {
			p.noteLostDeletion(t, current)
		}
		p.absorbing(t, current, stamp.Set{}, diverged, func() { r.revoked(p, current) })
	case r.newer != nil:
		r.newer(p, current)
	case t.class != classCredential:
		p.keepNewer(t, current)
	}
}

// isSame reports whether two records with one primary key are versions of the same record.
func (r *restorePlan[R]) isSame(a, b any) bool {
	if r.same == nil {
		return true
	}
	return r.same(a.(*R), b.(*R))
}

// birthOf returns a record's first primary key, and what distinguishes it from the other records that have had that key.
func (k *recordKind[R]) birthOf(record any) (id []string, born stamp.Stamp, at int64) {
	r := *record.(*R)
	if k.recovery.unmove != nil {
		k.recovery.unmove(&r)
	}
	if born = k.stampsOf(record).Born; born.IsZero() && k.recovery.createdAt != nil {
		at = k.recovery.createdAt(&r)
	}
	return k.id(&r), born, at
}

func (r *restorePlan[R]) traceIn(s *side, record any) bool {
	return r.trace != nil && r.trace(s, record.(*R))
}

// renamed returns a copy of a record with its nth alternative name, or nil if it has none.
func (r *restorePlan[R]) renamed(record any, n int) any {
	if r.rename == nil {
		return nil
	}
	next := *record.(*R)
	r.rename(&next, n)
	return &next
}

func (k *recordKind[R]) admits(txn *memdb.Txn, old, next any) bool {
	before, _ := old.(*R)
	return k.recovery.admits == nil || k.recovery.admits(txn, before, next.(*R))
}

func (k *recordKind[R]) afterReplace(txn *memdb.Txn, old, next any) {
	if k.recovery.replaced != nil {
		k.recovery.replaced(txn, old.(*R), next.(*R))
	}
}

func (k *recordKind[R]) removeRecord(txn *memdb.Txn, record any) bool {
	if k.recovery.remove != nil {
		return k.recovery.remove(txn, record.(*R))
	}
	drop(txn, k.name, record)
	return true
}

// deletable reports whether a restore may delete the table's records although they are not credentials.
func (t table) deletable(txn *memdb.Txn) bool {
	return t.class == classAccess && t.hasStamps && since6(txn)
}

// withStamps returns a copy of a record with the given stamps.
func (k *recordKind[R]) withStamps(record any, set stamp.Set) any {
	next := *record.(*R)
	if k.recovery.stamps != nil {
		*k.recovery.stamps(&next) = set
	}
	return &next
}

// fromBackup returns a record as a restore takes it from a backup, or nil if it is left out.
func (r *restorePlan[R]) fromBackup(f *fork, record any) any {
	next := r.kind.afterFork(f, record).(*R)
	if r.copied != nil && !r.copied(next, f.at) {
		return nil
	}
	return next
}

// afterFork returns a copy of a record that is safe to use although its later writes may have been lost.
func (k *recordKind[R]) afterFork(f *fork, record any) any {
	next := *record.(*R)
	if at := k.deadlineOf(&next); at != nil && *at != 0 { // the cancellation may be among the lost writes
		*at = max(*at, f.deadline())
	}
	if k.recovery.forked != nil {
		k.recovery.forked(f, &next)
	}
	return &next
}

func (k *recordKind[R]) changesAtFork() bool { return k.recovery.forked != nil || k.deadline != nil }
