package backups

import "cryptoserve/engine/record/stamp"

// relationOf places a backup that has been read in the history of this cluster.
func (s *Service) relationOf(id string, state LoadedState) stamp.Relation {
	past := state.Past()
	past.Backup = id
	return stamp.Place(s.store.View().Past(), past)
}
