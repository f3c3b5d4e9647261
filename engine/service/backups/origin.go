package backups

import (
	"slices"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// After a failover, each site's backups have writes that the other has not seen, but only the new site should restore
// them. History IDs do not tell the sites apart, because a restart or a disk rollback changes them too.

// noteOrigins notes the holds whose backups are from another site. A note stays while its backup is unreadable.
func (s *Service) noteOrigins(review *entity.BackupReview, found *placement) {
	view := s.store.View()
	for i, h := range review.Held {
		e := found.read[h.ID]
		if h.Reason != entity.HoldUnseen || e == nil || !e.manifest.Authentic {
			continue
		}

		// A backup's author belongs to no other site if it runs here, as after a rollback to before 'force-new'. It takes
		// the hold over to show that to the other nodes.
		note := originOf(view, &e.manifest)
		if note != "" && e.manifest.Node == s.nodes.ID {
			h.Node = s.nodes.ID
		}
		if h.Node == e.manifest.Node {
			note = ""
		}

		review.Held[i] = h.WithNote(note)
	}
}

// originOf returns the note for a backup with unseen writes. It is empty for one of this site or of a predecessor.
func originOf(view usecase.View, m *backupfile.Manifest) entity.HoldNote {
	cluster := view.Cluster()
	if m.Cluster != cluster.ID {
		if rebuiltFrom(view, m) {
			return entity.NoteSuccessor
		}
		return ""
	}

	author := view.Member(m.Node)
	byMember := author != nil && author.Status == entity.MemberActive
	bothForced := m.TimesForced == cluster.TimesForced && m.TimesForced > 0
	switch {
	case m.TimesForced > cluster.TimesForced:
		return entity.NoteSuccessor
	case bothForced && !byMember:
		return entity.NoteSibling
	}
	return ""
}

// rebuiltFrom reports whether a related cluster, which wrote the manifest, descends from a site restore of this one.
func rebuiltFrom(view usecase.View, m *backupfile.Manifest) bool {
	cluster := view.Cluster()
	source, found := entity.NextRestore(cluster.RestoredFrom, m.RestoredFrom)
	if !found {
		return false
	}

	past := view.Past()
	original := cluster.TimesForced == 0 && len(past.Restored) == 0 // even if it has no record of that backup
	return original || slices.Contains(past.Created, source)
}
