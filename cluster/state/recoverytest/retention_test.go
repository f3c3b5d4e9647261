package recoverytest

import (
	"errors"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/stamp"
)

// All sites share one target, which holds the world's backups.

func (b *backup) manifest() *backupfile.Manifest {
	c := b.View().Cluster()
	return &backupfile.Manifest{
		ID: b.name, Cluster: c.ID, TimesForced: c.TimesForced, Index: b.Index,
		CreatedAt: time.UnixMilli(b.at), Authentic: true,
	}
}

func (b *backup) past() *stamp.Past {
	past := b.View().Past()
	past.Backup = b.name
	return past
}

// relationTo places the backup as a node does.
func (b *backup) relationTo(s *site) stamp.Relation {
	here := s.view().Past()
	relation := stamp.Place(here, b.past())
	if relation == stamp.Ancestor && stamp.Doubtful(here, b.past()) {
		if d := b.Difference(s.view()); d.LostKeys || d.LostChanges {
			return stamp.Unseen
		}
	}
	return relation
}

// holdsUnseen reports whether a backup has a grant or revocation that a state has not seen.
func (w *world) holdsUnseen(b *backup, k knowledge) bool {
	for i, writes := range w.writes {
		if writes&b.sure[i]&^k.maybe[i] != 0 {
			return true
		}
	}
	return false
}

// onlyRepeatsDeletions reports whether the unseen writes of a backup only remove what a site has deleted too, or
// sessions that it lacks. No restore copies a session, so a site can know of one without ever having had it.
func (w *world) onlyRepeatsDeletions(b *backup, s *site) bool {
	k := s.knowledge
	unseen := func(event int) bool { return w.writes.has(event) && b.sure.has(event) && !k.maybe.has(event) }
	for _, events := range w.granted {
		if slices.ContainsFunc(events, unseen) {
			return false
		}
	}

	here := factsOf(s.view())
	for p, events := range w.revoked {
		absentSession := strings.HasPrefix(p.subject, "session") && !here.has(p.subject)
		if slices.ContainsFunc(events, unseen) && !absentSession && !w.stillRevoked(permit{p.subject, exists}, k) {
			return false
		}
	}
	return true
}

// checkRetention checks that the strictest policy deletes no backup with a write that the pruning site has not seen.
func (w *world) checkRetention(s *site) {
	var list []backupfile.Stored
	for _, b := range w.backups {
		list = append(list, backupfile.Stored{
			Name: backupfile.FileName(b.name), Manifest: b.manifest(), Valid: true, Relation: b.relationTo(s),
		})
	}
	expired := backupfile.Prune(s.view().Cluster().ID, list, backupfile.Retention{Newest: 1}, time.UnixMilli(w.now))
	w.pruned += len(expired)
	for i, b := range w.backups {
		if !slices.Contains(expired, list[i].Name) || !w.holdsUnseen(b, s.knowledge) {
			continue
		}
		// Before version 6, a deletion has no stamp, so nothing distinguishes it from the site's own deletion.
		if b.since6() || !w.onlyRepeatsDeletions(b, s) {
			w.failf("retention deletes %s, which has writes that %s has not seen", b.name, s.name)
		}
	}
}

// checkDefaultBackup checks that a site restore asks, or chooses a backup that has the writes of all others.
func (w *world) checkDefaultBackup() {
	var list []*backupfile.Manifest
	for _, b := range w.backups {
		list = append(list, b.manifest())
	}
	of := func(m *backupfile.Manifest) *backup { return w.backups[slices.Index(list, m)] }
	pastOf := func(m *backupfile.Manifest) *stamp.Past { return of(m).past() }
	latest, err := backupfile.Latest(list, pastOf, time.UnixMilli(w.now))
	oneSite := !slices.ContainsFunc(w.backups, func(b *backup) bool { return b.of != w.backups[0].of || !b.since5() })
	if errors.Is(err, backupfile.ErrAmbiguous) && !oneSite {
		return
	}
	w.must(err)
	for _, b := range w.backups {
		// Only the record of its run, which this test omits, relates two clusters after an unfinished restore or
		// that of a backup without stamps.
		untraced := w.unstamped != eventSet{} || b.sure != b.maybe || of(latest).sure != of(latest).maybe
		if untraced && b.View().Cluster().ID != latest.Cluster {
			continue
		}
		if w.holdsUnseen(b, of(latest).knowledge) {
			w.failf("a site restore chooses %s, which lacks writes of %s", latest.ID, b.name)
		}
	}
}
