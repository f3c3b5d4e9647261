package storage

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// openApplied loads the applied index of earlier runs. The log, or the latest snapshot, ends at the given index.
func (s *Store) openApplied(cfg Config, end uint64) (err error) {
	var applied uint64
	if s.applied, applied, err = openOptionalMark(cfg.Dir, appliedFile, cfg.Keys); err != nil {
		return err
	}

	if applied > end {
		// The log was rolled back without this file. Its last entries may never have been committed, so a leader must
		// be able to replace them.
		return s.applied.setSynced(0)
	}

	s.logs.applied.Store(applied)
	return nil
}

// Applied returns the highest index that SetApplied recorded, in this run or an earlier one.
func (s *Store) Applied() uint64 { return s.logs.applied.Load() }

// SetApplied records that the entries up to index are applied, so that they are never truncated from the end of the log.
// It never lowers the recorded index: a restart begins at a snapshot, but the later entries remain committed. Calls must
// not be concurrent.
func (s *Store) SetApplied(index uint64) {
	if cache := s.logs.startupCache.Load(); cache != nil && cache.get(index+1) == nil {
		s.logs.startupCache.Store(nil)
	}

	highest := max(index, s.Applied())
	s.logs.applied.Store(highest)

	defer s.writes.finish(s.writes.start())
	_ = s.applied.set(highest) // best effort; the next call updates it
}

// checkSnapshot returns ErrLogConflict if a new snapshot ends at an entry that this node applied with another term.
// Storing it would leave the node with one history's snapshot and another's log.
func (s *Store) checkSnapshot(index, term uint64) error {
	var own raft.Log
	applied := index <= s.Applied() && s.logs.GetLog(index, &own) == nil
	if !applied || own.Term == term {
		return nil
	}

	metas, err := s.snaps.List()
	if err != nil {
		return err
	}
	if len(metas) > 0 && index <= metas[0].Index {
		return nil // an installed snapshot may cover entries that were never committed
	}

	return s.logs.conflict(fmt.Sprintf("sent a snapshot with a different entry %d", index))
}

// superseded reports whether the latest snapshot holds all applied entries and contradicts the log. Raft keeps a deposed
// leader's uncommitted entries when it installs a snapshot, so they can precede the applied index without being applied.
func (s *logStore) superseded() bool {
	metas, err := s.snaps.List()
	if err != nil || len(metas) == 0 {
		return false
	}

	var own raft.Log
	latest := metas[0]
	contradicted := s.GetLog(latest.Index, &own) == nil && own.Term != latest.Term
	return contradicted && s.applied.Load() <= latest.Index
}

// conflict reports and returns ErrLogConflict for the given action of the leader.
func (s *logStore) conflict(action string) error {
	err := fmt.Errorf("%w: the leader %s, but this node has applied up to entry %d", ErrLogConflict, action, s.applied.Load())
	if s.onLogConflict != nil {
		s.onLogConflict(err)
	}
	return err
}
