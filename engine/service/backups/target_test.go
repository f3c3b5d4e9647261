package backups_test

import (
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/backups"
)

func TestAdviceWithoutATarget(t *testing.T) {
	t.Parallel()
	const id = "backup_20260101t000000z_0123456789abcdef"

	for unopened, advice := range map[bool]string{false: "set backup.targets", true: "cluster settings show"} {
		k := testbed.NewBackupFixture(t, nil, "", func(c *engine.Config) {
			c.Backups.TargetsPending = func() bool { return unopened }
		})

		_, err := k.Engine.Backups.CreateBackup(t.Context(), k.OperatorCall(), "")
		k.WantRejected(err, fault.Unavailable, advice)

		_, err = k.Engine.Backups.RehearseBackup(t.Context(), k.OperatorCall(), id, backups.RestoreSpec{})
		k.WantRejected(err, fault.Unavailable, advice)
	}
}
