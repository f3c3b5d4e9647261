package command

import "cryptoserve/engine/record/entity"

// SetBackupReview replaces the cluster's backup review. If there is one, the revision must be the next.
type SetBackupReview struct {
	Review entity.BackupReview `cbor:"1,keyasint"`
}
