package backups

import (
	"context"

	"cryptoserve/engine/record/entity"
)

// remainder is what a backup is still needed for after its restore.
type remainder struct {
	keys    bool // the restore left out key material
	choices bool // a key choice is open
}

// remainderOf compares a restored backup with the current state. It plans again, because the restore's own plan also
// counts the choices that it could not carry out as decided.
func (s *Service) remainderOf(ctx context.Context, state LoadedState) (remainder, error) {
	plan, err := s.plan(ctx, state, RestoreSpec{Detail: entity.DetailBrief}, false)
	if err != nil {
		return remainder{}, err
	}
	return remainder{keys: state.Difference().LostKeys, choices: len(plan.Choices) > 0}, nil
}

// readRemainder is remainderOf for a backup that another node has restored.
func (s *Service) readRemainder(ctx context.Context, e *examined) (remainder, error) {
	keys, err := s.backupKeys(ctx)
	if err != nil {
		return remainder{}, err
	}
	defer destroyAll(keys)

	state, err := readBody(ctx, e.storage, e.id, keys, s.config.Archive.Read)
	if err != nil {
		return remainder{}, err
	}
	return s.remainderOf(ctx, state)
}

// hold returns the entry that keeps the backup.
func (r remainder) hold(id string) entity.HeldBackup {
	h := entity.HeldBackup{ID: id, Reason: entity.HoldPartial}
	if r.keys {
		return h
	}
	return h.WithNote(entity.NoteChoice)
}
