package state

import (
	"errors"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// An in-place restore compares a backup with the cluster and applies the differences through log commands:
//
//   - plan_deletions.go decides whether a record that one state lacks was lost or deleted.
//   - plan_records.go visits each record, and calls the function that its kind declares for that case. plan_kinds.go
//     defines and lists those declarations, which are in files named after the records, such as plan_users.go.
//   - plan_whole.go has the default for a record that only the backup has changed. plan_rotation.go and
//     plan_namesakes.go have the cases that the operator decides.
//   - plan_planner.go collects their writes into steps, and rule_restoresteps.go applies the steps.
//
// No progress is stored. Planning again after any step yields the steps that remain.

const (
	// restoreBatchBytes is the size at which a RestoreRecords command is proposed, and maxStepBytes the size of the
	// largest step without ExtraStepBytes. Their sum is below the size limit of a command.
	restoreBatchBytes = 96 << 10
	maxStepBytes      = 152 << 10
	// ExtraStepBytes is added to both limits. A step holds a changed secret version twice.
	ExtraStepBytes = 2 * entity.MaxSecretBytes
	// restorePasses is how often a restore plans again if concurrent writes have changed its records.
	restorePasses = 8

	opRestore = "cluster.Restore"
)

var (
	errNotEmpty     = errors.New("cluster: only a new cluster without tenants can be rebuilt from a backup")
	errRestoreRaces = fault.New(fault.Conflict, opRestore, "the restore is incomplete, because other writes keep "+
		"changing the same records; repeat it")
	errRestoreRotation = fault.New(fault.Conflict, opRestore, "the restore is incomplete, because a master key rotation "+
		"took a generation number that the backup needs; recreate the cluster and restore the backup before rotating")
)

// Plan returns what restoring the backup would do to a state. It changes neither.
func (b *Backup) Plan(current *View, o entity.RestoreOptions) (entity.RestorePlan, error) {
	txn := current.fork()
	resumes := historyOf(txn).Restore != 0 && historyOf(txn).Restoring == b.Digest

	beginRestore(txn, b.begin())
	plan, err := b.plan(ViewInTxn(txn, current.applied), txn, o, new(logouts), nil)
	plan.Resumes = resumes
	return plan, err
}

// Restore applies the plan to a cluster. "current" returns the cluster's state, which must
// include every command that "propose" has committed. After an error, the state is consistent and a new call
// completes the restore.
func (b *Backup) Restore(
	current func() *View, o entity.RestoreOptions, propose func(command.Command) (command.Outcome, error),
) error {
	begun, err := propose(b.begin())
	if err != nil {
		return err
	}

	var loggedOut logouts
	accessHasEnded := false
	for range restorePasses {
		view := current()
		if entity.ConflictingGeneration(view.MasterKeys(), b.MasterKeys()) != 0 {
			return errRestoreRotation
		}

		batch := &restoreBatch{propose: propose}
		batch.Restore = begun.Total
		batch.Contained = historyOf(view.txn).Contained
		if _, err := b.plan(view, view.fork(), o, &loggedOut, batch.add); err != nil {
			return err
		}
		if err := batch.flush(); err != nil {
			return err
		}

		if batch.skipped > 0 {
			continue
		}

		// Until all steps had been applied once, a user whose access they end could still register a credential.
		mayHaveMissed := !accessHasEnded && registeredBetween(view, current())
		accessHasEnded = true
		if !mayHaveMissed {
			_, err := propose(command.FinishRestore{Restore: begun.Total, Seen: b.history().vector()})
			return err
		}
	}

	return errRestoreRaces
}

func (b *Backup) begin() command.BeginRestore {
	return command.BeginRestore{Digest: b.Digest, Unstamped: b.history().Unstamped}
}

// history returns what the backup's state has seen.
func (b *Backup) history() *history {
	if h := historyOf(b.view.txn); h != nil {
		return h
	}
	return historyBefore5(b.view.Cluster(), b.Index)
}

// restoreBatch collects steps into commands.
type restoreBatch struct {
	command.RestoreRecords
	propose func(command.Command) (command.Outcome, error)
	bytes   int
	skipped uint64
}

func (b *restoreBatch) add(step command.RestoreStep, size int) error {
	b.Steps = append(b.Steps, step)
	b.bytes += size
	if b.bytes < restoreBatchBytes {
		return nil
	}
	return b.flush()
}

func (b *restoreBatch) flush() error {
	if len(b.Steps) == 0 {
		return nil
	}

	out, err := b.propose(b.RestoreRecords)
	b.Steps = nil
	b.bytes = 0
	b.skipped += out.Total
	return err
}
