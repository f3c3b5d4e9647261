package backups

import (
	"context"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/service/nodes"
)

// versionedTarget is a target that can keep the data of deleted backups, like backupfile.S3.
type versionedTarget interface {
	Hidden(ctx context.Context) ([]string, error)
}

var _ versionedTarget = (*backupfile.S3)(nil)

// DeletedVersions lists the deleted backups that one bucket keeps as noncurrent versions.
type DeletedVersions struct {
	Target  string
	IDs     []string
	Problem string // why the versions could not be listed, or ""
}

// ListDeletedVersions returns an entry for each of this node's targets that is a bucket.
func (s *Service) ListDeletedVersions(ctx context.Context) (list []DeletedVersions) {
	for _, t := range s.BackupTargets() {
		bucket, versioned := forReading(t.Storage).(versionedTarget)
		if !versioned {
			continue
		}

		ids, err := bucket.Hidden(ctx)
		found := DeletedVersions{Target: t.Name, IDs: ids}
		if err != nil {
			found.Problem = nodes.ErrorDetail(StorageFault(err))
		}
		list = append(list, found)
	}
	return list
}
