package backups

import (
	"context"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// After a cold start, a target that cannot be read may hide a disk rollback. Service must continue, so the cluster forks
// as a precaution, which skips the version numbers that lost writes may have used. It does so only when a command needs a
// number, and at most once per cold start.

// precautionVersion is the first protocol version whose nodes can tell a precaution from a recovery.
const precautionVersion = 9

// needsPrecaution reports whether numbers must be skipped before a command.
func (s *Service) needsPrecaution(cmd command.Command) bool {
	if !s.awaitsTargets() || s.surveyor.skippedNumbers.Load() || !s.takesNumber(cmd) {
		return false
	}

	misreads := func(m *entity.Member) bool {
		return m.Primary() && m.ID != s.nodes.ID && m.CommandVersion < precautionVersion
	}
	return !slices.ContainsFunc(s.store.View().Members(), misreads)
}

// canRenumber reports whether a fork outdates a command's number, and building the command again would choose another.
// An approved command cannot change.
func canRenumber(cmd command.Command) bool {
	step, _ := command.Unwrap(cmd)
	switch step := step.(type) {
	case command.AddTransitVersions: // it may use reserved numbers
		return false
	case command.ImportSecret:
		return step.Replaces != 0
	default:
		return command.TakesVersionNumber(step)
	}
}

// takesNumber reports whether a command adds a version, or approves a command that does.
func (s *Service) takesNumber(cmd command.Command) bool {
	return command.TakesVersionNumber(s.stepOf(cmd)) || s.firstNumber(cmd) != 0
}

// stepOf returns the command that cmd wraps or approves, or else cmd. It may return nil for a malformed command, which
// the state machine rejects.
func (s *Service) stepOf(cmd command.Command) command.Command {
	step, _ := command.Unwrap(cmd)
	decision, decides := step.(command.DecideApproval)
	if !decides || !decision.Decision.Approve {
		return step
	}

	request := s.store.View().Tenant(decision.Tenant).Approval(decision.ID)
	if request == nil || request.State != entity.ApprovalPending {
		return step
	}

	step, _ = command.Decode(request.Command)
	return step
}

// checkFirstNumber rejects a command that starts a name at a number that lost writes may have used.
func (s *Service) checkFirstNumber(cmd command.Command) error {
	first := s.firstNumber(cmd)
	if first == 0 || first > s.reservedForNewNames() {
		return nil
	}

	step, _ := command.Unwrap(cmd)
	if _, approves := step.(command.DecideApproval); approves {
		return fault.New(fault.Conflict, "engine.approval", "lost writes may have used the version number that this "+
			"request would take; reject the request, and have it made again")
	}
	return usecase.ErrNumbersSkipped
}

// firstNumber is command.FirstNumber for a command that may be wrapped or approved. It returns 0 if the cluster's protocol version
// starts every name at 1.
func (s *Service) firstNumber(cmd command.Command) uint32 {
	cluster := s.store.View().Cluster()
	if cluster == nil || !cluster.Since9() {
		return 0
	}

	return command.FirstNumber(s.stepOf(cmd))
}

// reservedForNewNames implements usecase.Base.ReservedForNewNames. A fork reserves numbers only in the keys and secrets
// that exist, so new ones skip them for as long as an unread target or a held backup may have their names.
func (s *Service) reservedForNewNames() uint32 {
	unread := s.surveyor.skippedNumbers.Load() && s.awaitsTargets() // before the findings, which a survey saves first
	held := slices.ContainsFunc(s.review().Held, func(h entity.HeldBackup) bool { return h.Reason.Critical() })

	view := s.store.View()
	tookPrecaution := unread && hasForked(view)
	if held || tookPrecaution {
		return view.ReservedForNewNames()
	}
	return 0
}

// hasForked is false for a new cluster, which skipNumbers does not fork.
func hasForked(view usecase.View) bool { return view.Past().Reserved != 0 || view.Recovery() != 0 }

// skipNumbers forks the history without evidence of a loss, unless it has been forked since the last cold start.
func (s *Service) skipNumbers() error {
	ctx, cancel := context.WithTimeout(s.runs.ctx, recordTimeout)
	defer cancel()

	if _, err := s.store.Propose(ctx, command.NewEmptyWrite()); err != nil {
		return err
	}

	view := s.store.View()
	if here := view.Past(); here.RenewedFrom != 0 {
		fork := command.NewPrecaution(here.Origin())
		if recovery := view.Recovery(); recovery != 0 && s.review().Checked != recovery {
			fork = command.NewPrecautionInRecovery(here.Origin())
		}

		s.log.Warn("cannot check every backup for lost writes; skipping the version numbers that those may have used")
		if _, err := s.store.Propose(ctx, fork); err != nil {
			return err
		}
	}

	s.surveyor.skippedNumbers.Store(true)
	return nil
}
