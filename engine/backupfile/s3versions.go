package backupfile

import (
	"context"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// Hidden returns the sorted IDs of backups that were deleted from a versioned bucket but can still be recovered,
// because a delete marker only hides their data. It requires the s3:ListBucketVersions permission.
func (s *S3) Hidden(ctx context.Context) (ids []string, _ error) {
	names, stored, err := s.listMarked(ctx, s.prefix, "backup_")
	for _, name := range names {
		if id := IDOf(name); id != "" && stored[name] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, err
}

// Hidden returns the sorted names of the archive's files that have a delete marker, even if their data is gone.
func (a s3Archive) Hidden(ctx context.Context) ([]string, error) {
	names, _, err := a.s.listMarked(ctx, a.key(""), "")
	return names, err
}

// listMarked returns the sorted names below dir that start with prefix and whose latest version is a delete marker, and
// the names that have data in an earlier version.
func (s *S3) listMarked(ctx context.Context, dir, prefix string) (marked []string, stored map[string]bool, _ error) {
	ctx, cancel := context.WithCancel(ctx) // stops the library's goroutine on an early return
	defer cancel()
	stored = map[string]bool{}
	options := minio.ListObjectsOptions{Prefix: dir + prefix, WithVersions: true, Recursive: true}
	for o := range s.core.Client.ListObjects(ctx, s.bucket, options) {
		switch name := strings.TrimPrefix(o.Key, dir); {
		case o.Err != nil:
			return nil, nil, s.wrapError(ctx, "list object versions", o.Err)
		case !o.IsDeleteMarker && !o.IsLatest:
			stored[name] = true
		case o.IsDeleteMarker && o.IsLatest:
			marked = append(marked, name)
		}
	}
	slices.Sort(marked)
	return marked, stored, ctx.Err()
}
