package backups

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/deadline"
)

// Preview is what an in-place restore does with the options that it was given.
type Preview struct {
	// Plan is the plan of those options. If they are rejected and only a rollback is possible, it is that of the rollback.
	Plan entity.RestorePlan
	// RollsBack means that Plan withdraws newer access. Recovers means that the backup can be restored without that.
	RollsBack, Recovers bool
	// Rejection is why the restore does not start, or nil.
	Rejection error

	forced *entity.RestorePlan // the plan of a rollback, if it was needed
}

func (in *RestoreSpec) rollsBack() bool { return in.Force || in.NewCluster }

// planRestore sets the preview in a report. Rehearsals and restores both use it.
func (s *Service) planRestore(
	ctx context.Context, m backupfile.Manifest, state LoadedState, report *StateReport, in RestoreSpec,
) error {
	if s.store.View().Cluster() == nil {
		return nodes.ErrNoCluster
	}
	report.Recovers = s.recovers(m.ID, report.Relation, in)
	in.recovers = report.Recovers
	// Any other backup is restored without a flag only if a rollback would change nothing.
	report.RollsBack = in.rollsBack() || !report.Recovers
	plan, err := s.plan(ctx, state, in, report.RollsBack)
	if err != nil {
		return err
	}
	report.Plan = plan
	if report.RollsBack {
		report.forced = &plan
	}

	// Repairing one tenant's keys must not require the withdrawal of everyone's newer access.
	wouldRollBack := report.RollsBack && !in.rollsBack()
	if plan.RepairsKeys && wouldRollBack && report.Relation == stamp.Ancestor {
		in.recovers = true
		report.Recovers = true
		report.RollsBack = false
		if report.Plan, err = s.plan(ctx, state, in, false); err != nil {
			return err
		}
	}

	report.Rejection = cmp.Or(s.checkRestore(m, *report, in), s.checkMasterKeysMatch(state),
		s.checkChoices(m.ID, plan.Choices, in))
	if report.Rejection == nil && report.RollsBack && !in.rollsBack() {
		report.RollsBack = false
		report.Plan, err = s.plan(ctx, state, in, false)
	}
	return err
}

func (s *Service) plan(
	ctx context.Context, state LoadedState, in RestoreSpec, rollBack bool,
) (entity.RestorePlan, error) {
	defer deadline.Pause(ctx)() // the work grows with the state
	return state.Plan(s.restoreOptions(ctx, in, rollBack))
}

// recovers reports whether a restore recovers lost writes, repeats such a restore, or makes a later choice.
func (s *Service) recovers(id string, relation stamp.Relation, in RestoreSpec) bool {
	if relation != stamp.Ancestor {
		return relation == stamp.Unseen
	}
	return len(in.UseBackupKeys) > 0 ||
		s.wasRestored(id, func(r *entity.BackupRun) bool { return strings.Contains(r.ID, recoveryMark) })
}

// checkChoices rejects a key that is not among the choices, unless the same restore has already decided it.
func (s *Service) checkChoices(id string, choices []entity.KeyChoice, in RestoreSpec) error {
	offered := map[string]bool{entity.AllKeys: len(choices) > 0}
	for _, choice := range choices {
		offered[choice.Key] = true
	}
	i := slices.IndexFunc(in.UseBackupKeys, func(key string) bool { return !offered[key] })
	if i < 0 || s.wasRestored(id, in.matchesRun) {
		return nil
	}
	return conflict("use_backup_keys (--use-backup-key): %.200q matches no open "+
		"choice; rehearse the backup to list the choices, and name one as TENANT/NAME", in.UseBackupKeys[i])
}

// wasRestored reports whether a matching restore of a backup has started.
func (s *Service) wasRestored(id string, matches func(*entity.BackupRun) bool) bool {
	return slices.ContainsFunc(s.store.View().BackupRuns(), func(r *entity.BackupRun) bool {
		return r.Restore && r.Backup == id && r.AskedBy == "" && matches(r)
	})
}

// These facts are appended to the ID of a run, which is where the stored runs have them.
const (
	recoveryMark = "_r" // Preview.Recovers
	optionsMark  = "_o" // followed by RestoreSpec.digest
)

// runSuffix returns the end of the ID of a restore's run.
func (in *RestoreSpec) runSuffix(recovers bool) (suffix string) {
	if recovers {
		suffix = recoveryMark
	}
	if digest := in.digest(); digest != "" {
		suffix += optionsMark + digest
	}
	return suffix
}

// digest identifies the options that BackupRun.Forced does not record. It is empty if there are none.
func (in *RestoreSpec) digest() string {
	both := in.Force && in.NewCluster
	if len(in.UseBackupKeys) == 0 && !in.IgnoreProblems && !both {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%t %t %q", both, in.IgnoreProblems, in.chosenKeys()))
	return fmt.Sprintf("%.9x", sum[:]) // as much as fits in entity.BackupNameMax
}

func (in *RestoreSpec) chosenKeys() []string {
	return slices.Compact(slices.Sorted(slices.Values(in.UseBackupKeys)))
}

// runDigest returns the RestoreSpec.digest of a restore's run.
func runDigest(r *entity.BackupRun) string {
	_, digest, _ := strings.Cut(r.ID, optionsMark)
	return digest
}

// matchesRun reports whether a run has the same digest.
func (in *RestoreSpec) matchesRun(r *entity.BackupRun) bool {
	return runDigest(r) == in.digest()
}
