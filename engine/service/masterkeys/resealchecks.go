package masterkeys

import (
	"context"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// checkReseal returns the reseal of a generation, unless a later failure could then lose its keys.
func (s *Service) checkReseal(ctx context.Context, generation uint32) (*reseal, error) {
	if s.hsm == nil {
		return nil, nodes.ErrClusterUnavailable
	}

	view := s.store.View()
	r, err := planReseal(view, generation)
	if err != nil {
		return nil, err
	}
	if err := s.checkResealCanProceed(view, r); err != nil {
		return nil, err
	}
	if err := s.backups.CheckNoUnseenWrites(); err != nil {
		return nil, err
	}
	return r, s.requireRehearsedBackup(ctx, view, r)
}

// checkResealCanProceed checks the conditions that must hold until the last key has moved.
func (s *Service) checkResealCanProceed(view usecase.View, r *reseal) error {
	if s.isLost(r.source) {
		return conflictf("no node has master key generation %d; restore it from an HSM backup", r.source)
	}

	for _, m := range r.targets {
		if err := s.requireHeldEverywhere(view, m); err != nil {
			return err
		}
	}
	return s.backups.CheckNoKnownUnseenWrites()
}

func (s *Service) requireHeldEverywhere(view usecase.View, m *entity.MasterKey) error {
	var lacking []string
	for _, member := range m.Lacking(view.Members()) {
		lacking = append(lacking, nodes.MemberName(member, member.ID))
	}

	switch {
	case len(lacking) > 0:
		return conflictf("master key generation %d has not reached %s; let every node and standby receive it, or "+
			"remove that member, because a waiver does not apply to data keys", m.Generation, strings.Join(lacking, ", "))
	case s.lacksMasterKey(m): // the loss may not be recorded yet
		return conflictf("master key generation %d is missing from this node's HSM; see 'cryptoserve cluster "+
			"master-key'", m.Generation)
	case !m.HeldEverywhere(view.Members(), view.Custodians()):
		return conflictf("the custodians' shares cannot recover master key generation %d yet; wait a minute, or hold "+
			"a new key ceremony", m.Generation)
	}
	return nil
}

// requireRehearsedBackup fails unless the last rehearsed backup records the targets and holds every key that will
// move. It reads the backup, because dates would not show that after a clock error or a restore.
func (s *Service) requireRehearsedBackup(ctx context.Context, view usecase.View, r *reseal) error {
	const advice = "run 'cryptoserve backup create', and then 'cryptoserve backup rehearse BACKUP' for the new backup"

	id := lastRehearsedBackup(view.BackupRuns())
	if id == "" {
		return conflictf("resealing needs a rehearsed backup; %s", advice)
	}

	_, state, err := s.readBackup(ctx, id)
	if err != nil {
		return conflictf("cannot read the rehearsed backup %s: %s; %s", id, nodes.ErrorDetail(err), advice)
	}

	for _, m := range r.targets {
		sameKey := func(other *entity.MasterKey) bool {
			return other.Generation == m.Generation && other.Live() && slices.Equal(other.Check.Master, m.Check.Master)
		}
		if !slices.ContainsFunc(state.MasterKeys(), sameKey) {
			return conflictf("the rehearsed backup %s is older than master key generation %d; %s", id, m.Generation, advice)
		}
	}

	held := state.KeyInventory()
	if slices.ContainsFunc(r.versions, func(v *keys.Version) bool { return !held.Has(v.ID) }) {
		return conflictf("the rehearsed backup %s lacks some keys of generation %d; %s", id, r.source, advice)
	}
	return nil
}

// lastRehearsedBackup returns the ID of the backup whose rehearsal passed last, or "". It ignores backups that have
// failed a later rehearsal.
func lastRehearsedBackup(runs []*entity.BackupRun) string {
	failed := map[string]bool{}
	for _, run := range slices.Backward(runs) {
		switch {
		case !run.Rehearse || run.Pending:
		case !run.Succeeded():
			failed[run.Backup] = true
		case !failed[run.Backup]:
			return run.Backup
		}
	}
	return ""
}
