package backupfile

import (
	"context"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// Hidden returns the sorted IDs of backups that were deleted from a versioned bucket but can still be recovered,
// because a delete marker only hides their data. It requires the s3:ListBucketVersions permission.
func (s *S3) Hidden(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithCancel(ctx) // stops the library's goroutine on an early return
	defer cancel()
	var marked []string
	stored := map[string]bool{}
	options := minio.ListObjectsOptions{Prefix: s.prefix + "backup_", WithVersions: true}
	for o := range s.core.Client.ListObjects(ctx, s.bucket, options) {
		switch id := IDOf(strings.TrimPrefix(o.Key, s.prefix)); {
		case o.Err != nil:
			return nil, s.wrapError(ctx, "list object versions", o.Err)
		case id == "":
		case !o.IsDeleteMarker:
			stored[id] = true
		case o.IsLatest:
			marked = append(marked, id)
		}
	}
	slices.Sort(marked)
	return slices.DeleteFunc(marked, func(id string) bool { return !stored[id] }), ctx.Err()
}
