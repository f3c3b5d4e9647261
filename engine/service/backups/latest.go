package backups

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/stamp"
)

// sortBackups sorts list newest first. This cluster's backups precede those of other clusters, and backups of one
// cluster are ordered by Raft position. A backup of another branch, or without a readable manifest, is placed by the
// timestamp in its ID.
func (s *Service) sortBackups(list []BackupInfo) {
	slices.SortStableFunc(list, func(a, b BackupInfo) int { return strings.Compare(b.ID, a.ID) })
	rank := map[string]int{}
	if c := s.store.View().Cluster(); c != nil {
		rank[c.ID] = -1
	}
	var readable []BackupInfo
	byTime := func(b BackupInfo) bool { return b.Manifest == nil || b.offBranch() && b.Relation != stamp.Unrelated }
	for i, b := range list {
		if byTime(b) {
			continue
		}
		if _, ok := rank[b.Manifest.Cluster]; !ok {
			rank[b.Manifest.Cluster] = i
		}
		readable = append(readable, b)
	}
	slices.SortStableFunc(readable, func(a, b BackupInfo) int {
		return cmp.Or(cmp.Compare(rank[a.Manifest.Cluster], rank[b.Manifest.Cluster]), backupfile.Compare(b.Manifest, a.Manifest))
	})
	for i := range list {
		if !byTime(list[i]) {
			list[i], readable = readable[0], readable[1:]
		}
	}
}

// offBranch reports whether the backup was taken in another history, even if it has been restored since.
func (b BackupInfo) offBranch() bool {
	return b.Relation == stamp.Unseen || b.Relation == stamp.Unrelated || b.Held || b.Settled
}

// latestIn returns the ID of the latest backup in a target, as ordered by sortBackups, that is not known to belong to
// another history.
func (s *Service) latestIn(ctx context.Context, dest *BackupTarget) (string, error) {
	keys, err := s.backupKeys(ctx)
	if err != nil {
		return "", err
	}
	defer destroyAll(keys)
	list, err := s.listTarget(ctx, dest, keys)
	list = slices.DeleteFunc(list, BackupInfo.offBranch)
	if err != nil || len(list) == 0 {
		return "", cmp.Or(err, error(errNoBackup))
	}
	s.sortBackups(list)
	return list[0].ID, nil
}

// newestBackup selects the backup from which to rebuild a lost cluster when the operator did not specify one. To avoid
// silently selecting an older backup, it fails if any target is unavailable. It also fails if a possibly newer backup
// is unreadable or hidden by an S3 delete marker.
func (s *Service) newestBackup(ctx context.Context) (dest *BackupTarget, id string, err error) {
	targets := s.BackupTargets()
	keys, err := s.backupKeys(ctx)
	if err != nil {
		return nil, "", err
	}
	defer destroyAll(keys)
	var all []BackupInfo
	for i := range targets {
		t := &targets[i]
		found, err := s.listTarget(ctx, t, keys)
		if err != nil {
			return nil, "", fault.Wrap(fault.Unavailable, opBackup, fmt.Sprintf("backup target %s is unavailable "+
				"and may contain the latest backup; repair the target or specify the backup to restore", t.Name), err)
		}
		all = append(append(all, found...), hiddenIn(ctx, t)...)
	}
	pastOf := func(m *backupfile.Manifest) *stamp.Past {
		b := all[slices.IndexFunc(all, func(b BackupInfo) bool { return b.Manifest == m })]
		t := targets[slices.IndexFunc(targets, func(t BackupTarget) bool { return t.Name == b.Target })]
		past, err := readBody(ctx, t.Storage, b.ID, keys, s.config.Archive.ReadPast)
		if err != nil {
			return nil
		}
		past.Backup = b.ID
		return past
	}
	latest, err := backupfile.Latest(ownManifests(all), pastOf, s.now())
	if err != nil {
		return nil, "", fault.Wrap(fault.Conflict, opBackup, err.Error(), err)
	}
	if latest != nil {
		id = latest.ID
	}
	for _, b := range all {
		if b.Manifest == latest && latest != nil {
			dest, err = s.target(b.Target)
		}
		hasCopy := func(o BackupInfo) bool { return o.ID == b.ID && o.Manifest != nil }
		if b.Manifest == nil && b.ID > id && !slices.ContainsFunc(all, hasCopy) {
			return nil, "", fault.New(fault.Conflict, opBackup, fmt.Sprintf("%s in target %s cannot be read and may be the latest "+
				"backup: %s; recover that backup or specify the backup to restore", b.ID, b.Target, b.Problem))
		}
	}
	if latest == nil {
		return nil, "", errNoBackup
	}
	return dest, id, err
}

// ownManifests filters out the backups of unrelated clusters. It looks for a backup that this node has authenticated,
// and returns all manifests whose first master key matches that backup's. If there is no such backup, it returns all
// manifests.
//
// Backups that the HSM cannot decrypt are deliberately kept, so that the restore can report the missing master key.
func ownManifests(all []BackupInfo) (list []*backupfile.Manifest) {
	own := slices.IndexFunc(all, func(b BackupInfo) bool { return b.Manifest != nil && b.Manifest.Authentic })
	for _, b := range all {
		if b.Manifest != nil && (own < 0 || bytes.Equal(b.Manifest.MasterKCV, all[own].Manifest.MasterKCV)) {
			list = append(list, b.Manifest)
		}
	}
	return list
}

const hiddenProblem = "the backup is hidden by a delete marker (see operate/backups.md)"

// hiddenIn returns the backups in an S3 target that are hidden by delete markers. It returns nil for other targets, and
// if this node cannot list the bucket's object versions.
func hiddenIn(ctx context.Context, t *BackupTarget) (list []BackupInfo) {
	bucket, ok := forReading(t.Storage).(*backupfile.S3)
	if !ok {
		return nil
	}
	ids, _ := bucket.Hidden(ctx) // the bucket may be unversioned or deny listing versions
	for _, id := range ids {
		list = append(list, BackupInfo{ID: id, Target: t.Name, Problem: hiddenProblem})
	}
	return list
}
