package backups

import (
	"context"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// After a cold start, a target that cannot be read may hide a disk rollback. Service must continue, so the cluster forks
// as a precaution, which skips the version numbers that lost writes may have used. It does so only when a command needs a
// number, and at most once per cold start.

// takesNumber reports whether a command adds a version, or approves a command that does.
func (s *Service) takesNumber(cmd command.Command) bool {
	step, _ := command.Unwrap(cmd) // the state machine rejects a malformed command
	decision, decides := step.(command.DecideApproval)
	if !decides {
		return command.TakesVersionNumber(step)
	}

	request := s.store.View().Tenant(decision.Tenant).Approval(decision.ID)
	if request == nil || request.State != entity.ApprovalPending {
		return false
	}

	step, _ = command.Decode(request.Command)
	return command.TakesVersionNumber(step)
}

// skipNumbers forks the history without evidence of a loss, unless it has been forked since the last cold start.
func (s *Service) skipNumbers() error {
	ctx, cancel := context.WithTimeout(s.runs.ctx, recordTimeout)
	defer cancel()

	const longAgo = 1 // postpones no destruction; see ErasureRisks
	fork := command.ForkAfterLoss{History: stamp.NewPrecaution(), At: longAgo}

	// A single node renews its history only before its first write. Without an origin, this write does nothing else.
	if _, err := s.store.Propose(ctx, fork); err != nil {
		return err
	}

	if here := s.store.View().Past(); here.RenewedFrom != 0 {
		fork.Origin = here.Origin()
		if s.unchecked(s.review()) {
			fork.History = stamp.NewHistory() // an earlier recovery still needs its check
		}

		s.log.Warn("cannot check every backup for lost writes; skipping the version numbers that those may have used")
		if _, err := s.store.Propose(ctx, fork); err != nil {
			return err
		}
	}

	s.surveyor.skippedNumbers.Store(true)
	return nil
}
