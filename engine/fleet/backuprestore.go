package fleet

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// RestoreSpec holds the options of a restore.
type RestoreSpec struct {
	Target string
	// Force restores a backup even if that changes current records, or if its records are inconsistent.
	Force bool
	// NewCluster allows restoring a backup that another cluster created. Set it only if that cluster no longer exists.
	NewCluster bool
	Reason     string // written to the node's log
}

// Restored is the result of a restore.
type Restored struct {
	Manifest backup.Manifest
	Report   StateReport
	// Before is the ID of the pre-restore backup. It is empty if the previous state had no tenants.
	//
	// Replaced is the number of records that the restore changed.
	Before   string
	Replaced int
}

// restoreVersion is the cluster protocol version that an in-place restore needs.
const restoreVersion = 5

// RestoreBackup restores a backup in place, on any node. It verifies the entire backup before changing anything. If the
// current state has tenants, RestoreBackup first backs up that state to the same target. If the restore is interrupted,
// repeating it completes it.
func (f *Fleet) RestoreBackup(ctx context.Context, c *usecase.Call, id string, in RestoreSpec) (*Restored, error) {
	r := c.Begin(rbac.RestoreBackup)
	r.Resource = id
	_, err := f.base.AuthorizeUser(c, rbac.RestoreBackup)
	var dest *BackupTarget
	switch {
	case err != nil:
	case f.base.CheckReason(in.Reason) != nil:
		err = f.base.CheckReason(in.Reason)
	default:
		dest, err = f.locate(ctx, id, in.Target)
	}
	if err != nil {
		return nil, f.base.Finish(c, &r, err)
	}
	r.Administrative = true
	if in.Force {
		r.Cause = "forced"
	}
	var done *Restored
	err = f.base.AuditBeforeAndAfter(c, &r, func() error {
		return f.exclusively(func() (err error) {
			done, err = f.restore(ctx, c, dest, id, in)
			return storageFault(err)
		})
	})
	if err != nil {
		return nil, err
	}
	f.log.Warn("restored backup", "backup", id, "cluster", done.Manifest.Cluster, "index", done.Manifest.Index, "before", done.Before,
		"replaced", done.Replaced, "forced", in.Force, "reason", in.Reason, "request", c.RequestID)
	return done, nil
}

func (f *Fleet) restore(ctx context.Context, c *usecase.Call, dest *BackupTarget, id string, in RestoreSpec) (*Restored, error) {
	run := f.newRun(dest)
	run.Restore, run.Backup = true, id
	visible := f.base.NameFilter(c)
	m, state, report, err := f.openBackup(ctx, dest, id, visible)
	if err == nil {
		err = f.replica.Barrier(ctx) // a follower must not plan from a stale state
	}
	if err == nil {
		err = f.planRestore(ctx, state, &report)
	}
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(f.checkRestoreVersion(report), f.checkRestore(m, report, in), f.checkMasterKeysMatch(state)); err != nil {
		return nil, err
	}
	user, err := f.base.AuthorizeUser(c, rbac.RestoreBackup)
	if err == nil {
		err = f.requireRestoreApproval(ctx, user, run, in)
	}
	if err != nil {
		return nil, err
	}
	out := &Restored{Manifest: m, Report: report, Replaced: report.Plan.Changed.Count}
	out.Report.Excluded = f.testExcludedKeys(ctx, state, visible)
	propose := func(cmd command.Command) (outcome command.Outcome, err error) {
		err = c.Traced(ctx, func(ctx context.Context) error {
			outcome, err = f.replica.Propose(ctx, cmd)
			return err
		})
		return outcome, err
	}
	if out.Before, err = f.prepareRestore(ctx, dest, report.Finalizes, propose); err != nil {
		return nil, err
	}
	if _, err := f.base.AuthorizeUser(c, rbac.RestoreBackup); err != nil { // permissions may have changed while the backup was read
		return nil, err
	}
	run.Pending, run.Bytes, run.Index, run.Digest = true, m.Bytes, m.Index, report.Digest
	if _, err := f.replica.Propose(ctx, command.RecordBackup{Run: *run}); err != nil {
		return nil, err
	}
	c.AffectAll()
	c.SkipLease() // the restore may disable the caller
	if err = state.Restore(f.restoreOptions(ctx, in.Force || in.NewCluster), propose); err != nil {
		err = fault.Wrap(fault.Of(err), opBackup, "the restore is incomplete; repeat it to complete it: "+errorDetail(err), err)
	}
	return out, f.finishRun(ctx, run, err)
}

func (f *Fleet) restoreOptions(ctx context.Context, rollBack bool) entity.RestoreOptions {
	// A clock that is behind must not shorten a waiting period.
	return entity.RestoreOptions{
		At: f.now().UnixMilli(), WaitFrom: f.base.Clock().Latest().UnixMilli(), RollBack: rollBack,
		MergeSettings: func(lost entity.LostSettings) (entity.MergedSettings, error) { return f.mergeSettings(ctx, lost) },
	}
}

// planRestore adds the plan of a forced restore to a report.
func (f *Fleet) planRestore(ctx context.Context, state LoadedState, report *StateReport) (err error) {
	if f.replica.View().Cluster() == nil {
		return errNoCluster
	}
	if !f.replica.View().Cluster().Since5() {
		report.Finalizes = restoreVersion
	}
	report.Plan, err = state.Plan(f.restoreOptions(ctx, true))
	return err
}

// checkRestoreVersion rejects a restore that needs a protocol version which a member does not support.
func (f *Fleet) checkRestoreVersion(report StateReport) error {
	var old []string
	for _, m := range f.replica.View().Members() {
		if m.Status == entity.MemberActive && m.CommandVersion < report.Finalizes && m.ID != f.config.NodeID {
			old = append(old, memberName(m, m.ID))
		}
	}
	if len(old) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, opBackup, fmt.Sprintf("nothing was restored, because a restore needs cluster protocol "+
		"version %d, which these nodes do not support: %s; upgrade or remove them, then retry", report.Finalizes, strings.Join(old, ", ")))
}

// prepareRestore finalizes the given protocol version, unless it is 0, and then backs up the current state. It returns
// the ID of that backup, or "" if there are no tenants. The backup can undo the restore only if it has that version.
func (f *Fleet) prepareRestore(
	ctx context.Context, dest *BackupTarget, finalize uint32, propose func(command.Command) (command.Outcome, error),
) (string, error) {
	home, err := f.localTarget(dest)
	if err == nil && finalize != 0 {
		if err = f.registerStandalone(ctx); err == nil {
			_, err = propose(command.FinalizeVersion{Version: finalize})
		}
	}
	if err != nil || len(f.replica.View().Tenants()) == 0 {
		return "", err
	}
	before, err := f.backUp(ctx, home, f.newRun(home))
	if err != nil {
		done := ""
		if finalize != 0 {
			done = fmt.Sprintf("cluster protocol version %d was finalized, but ", finalize)
		}
		return "", fault.Wrap(fault.Of(err), opBackup, done+"nothing was restored because the current state could "+
			"not be backed up first: "+errorDetail(err), err)
	}
	return before.Backup, nil
}

// checkRestore rejects a restore that would lose data or cannot work. Each error says how to proceed.
func (f *Fleet) checkRestore(m backup.Manifest, report StateReport, in RestoreSpec) error {
	view := f.replica.View()
	cluster := view.Cluster()
	conflict := func(format string, args ...any) error {
		return fault.New(fault.Conflict, opBackup, fmt.Sprintf(format, args...))
	}
	switch {
	case formatKCV(m.MasterKCV) != formatKCV(cluster.MasterKCV):
		return conflict("the backup requires the master key with check value %s, but this cluster's master key "+
			"has check value %s; use an HSM that holds the backup's master key",
			formatKCV(m.MasterKCV), formatKCV(cluster.MasterKCV))
	case m.Commands > max(cluster.ProtocolVersion(), restoreVersion):
		return conflict("the backup requires cluster protocol version %d, but this cluster uses version %d; run "+
			"'cryptoserve cluster finalise %d' first", m.Commands, cluster.ProtocolVersion(), m.Commands)
	case m.Cluster != cluster.ID && !in.NewCluster:
		return conflict("the backup belongs to cluster %s, but this is cluster %s; set new_cluster (--new-cluster) if the "+
			"original cluster no longer exists and this one replaces it",
			m.Cluster, cluster.ID)
	case m.Cluster == cluster.ID && in.NewCluster:
		return conflict("the backup belongs to this cluster; omit new_cluster (--new-cluster)")
	case in.Force:
		return nil
	case len(report.MissingMasterKeys) > 0:
		return conflict("%s. Load the missing keys into the HSM, or force the restore (--force) without them",
			strings.Join(report.MissingMasterKeys, ". "))
	case report.ProblemCount > 0:
		return conflict("the backup has %d inconsistent records (first: %s); use another backup or force the restore (--force)",
			report.ProblemCount, report.Problems[0])
	}
	if changed := report.Plan.Changed; m.Cluster == cluster.ID && changed.Count > 0 {
		return conflict("restoring the backup from %s would change %d current "+
			"records: %s. All keys are preserved, so data encrypted since the backup remains decryptable. "+
			"Rehearse the backup to review the changes, or force the restore (--force)", m.CreatedAt.Format(time.RFC3339), changed.Count,
			summarizeNames(changed.Lines))
	}
	if m.Cluster != cluster.ID && !report.Plan.Resumes {
		for _, t := range view.Tenants() {
			if v := view.Tenant(t.ID); len(v.Applications())+len(v.NamedKeys()) > 0 {
				return conflict("this cluster is in use: tenant %s has applications or keys, which would remain "+
					"alongside those from the backup. Users and applications that are newer than the backup would be "+
					"disabled. Rehearse the backup to review the changes, or force the restore (--force)", t.Name)
			}
		}
	}
	return nil
}

// checkMasterKeysMatch rejects a backup if one of its master key generations has a different key or tenant than the
// generation with the same number in this cluster. This happens if the cluster rotated its master key before the
// restore. An HSM holds only one key per generation, so RestoreSpec.Force does not override this check.
func (f *Fleet) checkMasterKeysMatch(state LoadedState) error {
	if generation := entity.ConflictingGeneration(f.replica.View().MasterKeys(), state.MasterKeys()); generation != 0 {
		return fault.New(fault.Conflict, opBackup, fmt.Sprintf("master key generation %d in the backup has a "+
			"different key or tenant than in this cluster, because this cluster rotated its master key before "+
			"the restore; recreate the cluster and restore the backup before rotating", generation))
	}
	return nil
}

const codeRestoreUnfinished = "restore-unfinished"

// unfinishedRestore returns a notice if an in-place restore has begun but not finished. The state does not show whether
// a node is still working on it.
func unfinishedRestore(view usecase.View) []Notice {
	digest, found := view.UnfinishedRestore()
	if !found {
		return nil
	}
	what, id := fmt.Sprintf("the backup with state digest %x", digest), "BACKUP" // if its run is no longer recorded
	for _, r := range view.BackupRuns() {
		if r.Restore && r.Digest == digest {
			what, id = r.Backup, r.Backup
		}
	}
	return []Notice{{
		Code:   codeRestoreUnfinished,
		Detail: "The restore of " + what + " has not finished, so some of its records and revocations may be missing.",
		NextStep: "Unless it is still running, repeat the restore with the same options: 'cryptoserve backup restore " +
			id + "'.",
	}}
}
