package keyref

import (
	"fmt"

	"cryptoserve/engine/record/entity"
)

// MaxApplicationRotations is the version number up to which an application can rotate a key, counted from the numbers
// that a recovery has reserved. Together with its key quota, it bounds the state that an application can create. It
// allows a daily rotation for 27 years.
const MaxApplicationRotations = 10_000

// RotationCapWarnings announces MaxApplicationRotations to the application, which is the only caller that it limits.
func (k TransitKey) RotationCapWarnings() []string {
	const warnAt = MaxApplicationRotations * entity.QuotaWarningPercent / 100
	if k.Latest() < k.Reserved()+warnAt {
		return nil
	}

	return []string{fmt.Sprintf("an application can rotate this key only up to version %d; set auto_rotate_period, "+
		"or move to another key", k.Reserved()+MaxApplicationRotations)}
}
