package backups

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Replaced custodian shares recover every master key that began before the replacement. This file covers the backups that
// are created under such a key after the replacement.

// newMasterKeyWait is how long after a replacement triggered backups wait for the new master key.
const newMasterKeyWait = 30 * time.Minute

// oldShareSearch is the result of findOldShareBackups. It is immutable.
type oldShareSearch struct {
	read  map[string]bool     // by backup ID: whether replaced shares open it
	found map[string][]string // their IDs by BackupTarget.Node
}

// OldSharesOpenNewBackups reports whether replaced custodians can recover the cluster's active master key.
func OldSharesOpenNewBackups(view usecase.View) bool {
	var beganAt int64 // generation 1 has no record
	for _, m := range view.MasterKeys() {
		if m.Generation == view.Generation("") {
			beganAt = m.BeganAt
		}
	}
	return view.Custodians().ReplacedSince(beganAt)
}

// awaitsNewMasterKey reports whether a triggered backup should wait, because replaced shares would open it.
func (s *Service) awaitsNewMasterKey(now time.Time) bool {
	view := s.store.View()
	replacedAt := time.UnixMilli(view.Custodians().ReplacedAt())
	return OldSharesOpenNewBackups(view) && now.Sub(replacedAt).Abs() < newMasterKeyWait
}

// OldShareBackups returns the sorted IDs of the backups that shares open although they had already been replaced. It does
// not contact other nodes or backup targets.
func (s *Service) OldShareBackups() []string {
	search := s.checker.oldShares.Load()
	if search == nil {
		return nil
	}

	ids := slices.Concat(slices.Collect(maps.Values(search.found))...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// findOldShareBackups updates OldShareBackups. It reads each manifest once, and leaves those that exceed listWait to the
// next check. A node's earlier results remain while one of its targets cannot be listed.
func (p *checkPass) findOldShareBackups(ctx context.Context) {
	s := p.f
	if s.store.View().Custodians().ReplacedAt() == 0 {
		return
	}

	last := s.checker.oldShares.Load()
	if last == nil {
		last = &oldShareSearch{}
	}
	next := &oldShareSearch{read: map[string]bool{}, found: map[string][]string{}}

	for _, t := range slices.Concat(s.BackupTargets(), p.remoteTargets()) {
		found, listed := s.oldShareBackupsIn(ctx, &t, last.read, next.read)
		if !listed {
			found = last.found[t.Node]
		}

		ids := slices.Concat(next.found[t.Node], found)
		slices.Sort(ids)
		next.found[t.Node] = slices.Compact(ids)
	}
	s.checker.oldShares.Store(next)
}

// oldShareBackupsIn searches one target. It takes verdicts from known where it can, and adds all of them to read.
func (s *Service) oldShareBackupsIn(ctx context.Context, t *BackupTarget, known, read map[string]bool) (ids []string, listed bool) {
	if t.Problem != "" {
		return nil, false
	}

	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(listWait))
	defer cancel()
	items, err := t.Storage.List(ctx)
	if err != nil {
		return nil, false
	}

	readHeader := func(from *backupFile) (backupfile.Manifest, error) { return backupfile.ReadManifest(from) }
	for _, item := range slices.Backward(items) {
		id := backupfile.IDOf(item.Name)
		opens, cached := known[id]
		if !cached {
			manifest, err := withBackup(ctx, t.Storage, item.Name, readHeader)
			if err != nil {
				continue
			}
			opens = oldSharesOpen(s.store.View(), &manifest)
		}

		read[id] = opens
		if opens {
			ids = append(ids, id)
		}
	}
	return ids, true
}

// oldSharesOpen reports whether a backup follows a replacement, and is encrypted under a master key from before it. It uses
// the ceremony in the backup, so neither the writer's clock nor a further replacement changes the result.
func oldSharesOpen(view usecase.View, manifest *backupfile.Manifest) bool {
	var ceremony entity.Custodians
	i := slices.IndexFunc(manifest.Recovery, func(b backupfile.Blob) bool { return b.Name == RecoveryBlob })
	if i < 0 || command.Unmarshal(manifest.Recovery[i].Data, &ceremony) != nil {
		return false
	}

	if bytes.Equal(manifest.SealedUnder(), view.Cluster().MasterKCV) {
		return ceremony.ReplacedSince(0)
	}
	return slices.ContainsFunc(view.MasterKeys(), func(m *entity.MasterKey) bool {
		return bytes.Equal(manifest.SealedUnder(), m.Check.Master) && ceremony.ReplacedSince(m.BeganAt)
	})
}
