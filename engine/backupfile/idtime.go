package backupfile

import (
	"strings"
	"time"
)

// TimeOf returns the creation time in a backup ID, which is truncated to the second. It is zero for an invalid ID.
func TimeOf(id string) time.Time {
	stamp, _, _ := strings.Cut(strings.TrimPrefix(id, "backup_"), "_")
	created, _ := time.Parse(idTime, stamp)
	return created
}
