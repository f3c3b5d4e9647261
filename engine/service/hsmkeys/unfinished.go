package hsmkeys

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sys/atomicfile"
)

// journal is a directory with an empty file for each resident key that this node began to generate and has not proposed.
// A data directory that was rolled back may also have the file of a committed key, so the key's marker in the HSM
// decides whether it is deleted. The zero value records nothing.
type journal string

const journalSuffix = ".unfinished"

// lateKeyWindow is how long an HSM may go on generating a key after its caller was killed.
const lateKeyWindow = 30 * time.Minute

func (j journal) path(label string) string { return filepath.Join(string(j), label+journalSuffix) }

func (j journal) add(label string) error {
	if j == "" {
		return nil
	}
	return atomicfile.Replace(j.path(label), nil)
}

func (j journal) remove(label string) error {
	if j == "" {
		return nil
	}
	if err := os.Remove(j.path(label)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.SyncDir(string(j))
}

// DeleteUnfinishedKeys deletes the resident keys whose creation on this node was interrupted, for example by a crash.
// Failed deletions are retried by the next call.
func (s *Service) DeleteUnfinishedKeys(ctx context.Context) error {
	if s.resident.journal == "" || !s.resident.keepsKeys {
		return nil
	}
	files, err := os.ReadDir(string(s.resident.journal))
	for _, file := range files {
		if label, ok := strings.CutSuffix(file.Name(), journalSuffix); ok && keys.ValidResidentLabel(label) {
			err = errors.Join(err, s.deleteUnfinished(ctx, label))
		}
	}
	return err
}

func (s *Service) deleteUnfinished(ctx context.Context, label string) error {
	if s.resident.creating.Load() > 0 {
		return nil
	}
	// The request that wrote the file has ended, so the file is gone if the key was proposed.
	file, err := os.Stat(s.resident.journal.path(label))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	// The HSM may have been rolled back too, as a software token is. The key's record is then in the Raft log or, if
	// the whole cluster was rolled back, only in a backup.
	if err := s.confirmBackups(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(discardTimeout))
	defer cancel()
	if err := s.store.Barrier(ctx); err != nil {
		return err
	}
	if s.store.View().LabelInUse(label) {
		return s.resident.endCreation(ctx, label)
	}
	if _, discarded := s.resident.discarded.Load(label); discarded {
		err = s.resident.store.DropOrphan(ctx, label, true)
	} else {
		err = s.resident.store.DropMarkedKey(ctx, label)
	}
	if err != nil || time.Since(file.ModTime()) < lateKeyWindow {
		return err
	}
	return s.resident.endCreation(ctx, label)
}

// endCreation removes a key's marker and journal file. DeleteUnfinishedKeys can then no longer delete the key.
func (r *residentState) endCreation(ctx context.Context, label string) error {
	if err := r.store.UnmarkKey(ctx, label); err != nil {
		return err
	}
	r.discarded.Delete(label)
	return r.journal.remove(label)
}
