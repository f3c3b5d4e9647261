package backups

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/sys/deadline"
)

// A manifest names only the master key that encrypts the backup, but the keys inside can need others. This file finds
// the backups that need a master key which is gone. A node reads each candidate once.

// keyNeeds caches the master keys that the contents of backups need.
type keyNeeds struct {
	known   sync.Map      // []*entity.MasterKey by backup ID
	reading chan struct{} // semaphore, held while backups are read for a listing
}

// goneKeyError says that a backup needs a master key that is gone.
type goneKeyError string

func (e goneKeyError) Error() string { return string(e) }

// Is matches backupfile.ErrWrongKey, because the backup is not damaged.
func (goneKeyError) Is(target error) bool { return target == backupfile.ErrWrongKey }

// goneKeys returns the master keys that were in use, and are now retired, abandoned or missing from this node's HSM.
func (s *Service) goneKeys() (list []*entity.MasterKey) {
	for _, m := range s.store.View().MasterKeys() {
		if m.ActiveAt != 0 && (m.RetiredAt != 0 || s.masterKeyProblem(m) != "") {
			list = append(list, m)
		}
	}
	return list
}

func describeGoneKey(m *entity.MasterKey) string {
	fate := "is missing from the HSM"
	if m.Abandoned() {
		fate = "was retired and abandoned"
	} else if m.RetiredAt != 0 {
		fate = "was retired"
	}
	return fmt.Sprintf("master key generation %d, which %s", m.Generation, fate)
}

func errNeedsKey(m *entity.MasterKey) error {
	return goneKeyError("the backup needs " + describeGoneKey(m))
}

// neededKeys returns the master keys on which the keys and secrets in a backup depend.
func (s *Service) neededKeys(id string, state LoadedState) (needed []*entity.MasterKey) {
	for _, m := range state.MasterKeys() {
		if !m.Live() {
			continue
		}
		if _, names := state.Dependents(m); len(names) > 0 {
			needed = append(needed, m)
		}
	}

	s.needs.known.Store(id, needed)
	return needed
}

// readContents reads and authenticates a backup without building a state. It returns the keys in it, and the master keys
// on which they depend.
func (s *Service) readContents(
	ctx context.Context, t *BackupTarget, id string, sealing []sensitive.Bytes,
) (inventory keys.Inventory, needed []*entity.MasterKey, err error) {
	needed, err = readBody(ctx, t.Storage, id, sealing, func(r io.Reader) (needed []*entity.MasterKey, err error) {
		inventory, needed, err = s.config.Archive.ReadKeys(r)
		return needed, err
	})
	if err != nil {
		return nil, nil, err
	}

	s.needs.known.Store(id, needed)
	return inventory, needed, nil
}

// goneKeyIn returns a goneKeyError if the contents of a backup need a master key that is gone.
func (s *Service) goneKeyIn(id string, state LoadedState) error {
	gone := s.goneKeys()
	if len(gone) == 0 {
		return nil
	}
	return firstNeeded(gone, s.neededKeys(id, state))
}

func firstNeeded(gone, needed []*entity.MasterKey) error {
	for _, m := range gone {
		if slices.ContainsFunc(needed, func(n *entity.MasterKey) bool { return n.Check.Equal(&m.Check) }) {
			return errNeedsKey(m)
		}
	}
	return nil
}

// goneKeyOver returns a goneKeyError if the backup itself is encrypted under one of the master keys.
func goneKeyOver(gone []*entity.MasterKey, manifest *backupfile.Manifest) error {
	for _, m := range gone {
		if bytes.Equal(m.Check.Master, manifest.SealedUnder()) {
			return errNeedsKey(m)
		}
	}
	return nil
}

// possiblyNeeded returns a master key that was in use when a readable backup was created, or nil. Backups are dated by
// their own node's clock, so the margin allows for its error.
func possiblyNeeded(gone []*entity.MasterKey, b *BackupInfo, margin time.Duration) *entity.MasterKey {
	if b.Problem != "" {
		return nil
	}

	created := b.Manifest.CreatedAt
	if b.Manifest.ReferenceTime.After(created) {
		created = b.Manifest.ReferenceTime
	}

	for _, m := range gone {
		tooEarly := created.Before(time.UnixMilli(m.ActiveAt).Add(-margin))
		tooLate := m.RetiredAt != 0 && created.After(time.UnixMilli(m.RetiredAt).Add(margin))
		if !tooEarly && !tooLate {
			return m
		}
	}
	return nil
}

// markGoneKeys sets the problem of each listed backup that needs a master key which is gone, and withdraws its
// successful rehearsal. A backup that could not be read within listWait is marked as a possible case.
func (s *Service) markGoneKeys(list []BackupInfo, targets []BackupTarget) {
	gone := s.goneKeys()
	if len(gone) == 0 {
		return
	}

	unread := slices.DeleteFunc(slices.Clone(list), func(b BackupInfo) bool {
		_, known := s.needs.known.Load(b.ID)
		return known || possiblyNeeded(gone, &b, clock.MaxGap) == nil
	})
	if len(unread) > 0 {
		s.awaitKeyNeeds(unread, targets)
	}

	for i := range list {
		b := &list[i]
		problem := s.goneKeyProblem(gone, b)
		if problem == nil {
			continue
		}

		b.Problem = problem.Error()
		if b.Rehearsed != nil && b.Rehearsed.Succeeded() {
			b.Rehearsed = nil
		}
	}
}

func (s *Service) goneKeyProblem(gone []*entity.MasterKey, b *BackupInfo) error {
	if b.Manifest == nil {
		return nil
	}
	if err := goneKeyOver(gone, b.Manifest); err != nil {
		return err
	}

	if needed, known := s.needs.known.Load(b.ID); known {
		return firstNeeded(gone, needed.([]*entity.MasterKey))
	}
	if m := possiblyNeeded(gone, b, 0); m != nil {
		return goneKeyError("the backup has not been read yet, and may need " + describeGoneKey(m))
	}
	return nil
}

// awaitKeyNeeds reads the backups in the background, and waits for that for up to listWait. It does nothing while an
// earlier call is still reading.
func (s *Service) awaitKeyNeeds(list []BackupInfo, targets []BackupTarget) {
	select {
	case s.needs.reading <- struct{}{}:
	default:
		return
	}

	done := make(chan struct{})
	s.base.InBackground(func() {
		defer close(done)
		defer func() { <-s.needs.reading }()
		s.readKeyNeeds(s.runs.ctx, list, targets)
	})

	select {
	case <-done:
	case <-time.After(s.base.Timeout(listWait)):
	}
}

func (s *Service) readKeyNeeds(ctx context.Context, list []BackupInfo, targets []BackupTarget) {
	ctx, cancel := deadline.WithTimeout(ctx, checkTimeout)
	defer cancel()
	sealing, err := s.backupKeys(ctx)
	if err != nil {
		return // an HSM outage is reported separately
	}
	defer destroyAll(sealing)

	for _, b := range list {
		i := slices.IndexFunc(targets, func(t BackupTarget) bool { return t.Name == b.Target && t.Node == b.Node })
		if i < 0 || ctx.Err() != nil {
			continue
		}

		_, _, _ = s.readContents(ctx, &targets[i], b.ID, sealing) // an unreadable backup stays a possible case
	}
}
