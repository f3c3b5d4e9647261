package state

import (
	"errors"
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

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
	// takeMaterial, if set, copies the backup's form of the key material into a record, unless their keys differ. See
	// recoverMaterial.
	takeMaterial func(next, backup *R)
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

// isSame reports whether two records with one primary key are versions of the same record.
func (r *restorePlan[R]) isSame(a, b any) bool {
	if r.same == nil {
		return true
	}
	return r.same(a.(*R), b.(*R))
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

// fromBackup returns a record as a restore takes it from a backup, or nil if it is left out.
func (r *restorePlan[R]) fromBackup(f *fork, record any) any {
	next := r.kind.afterFork(f, record).(*R)
	if r.copied != nil && !r.copied(next, f.at) {
		return nil
	}
	return next
}
