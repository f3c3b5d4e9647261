package periodic_test

import (
	"os"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func TestOnlyRotationsByAgeWaitForBackups(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets[:1], path)
	named := k.NewKey(algs.Ed25519, keys.Host)
	k.Check(k.Engine.KeyVersions.SetKeyRotation(t.Context(), k.Owner(), named, 30))
	k.EditContext("user-pii", func(c *entity.Context) { c.RotationDays = 30 })
	k.EditContext("payment-data", func(c *entity.Context) { c.RotateAfter = 1 })
	k.ScheduleEvery(60)
	k.RunBackupTasks(0)

	want := func(versions [3]uint32) {
		t.Helper()
		tenant := k.Store.View().Tenant(k.Tenant)
		got := [3]uint32{tenant.Context("user-pii").Versions, tenant.NamedKey(named).Versions, tenant.Context("payment-data").Versions}
		if got != versions {
			t.Fatalf("got the versions %v, want %v; the backlog is %+v", got, versions, k.Engine.Periodic.Backlog())
		}
	}

	unmounted := t.TempDir() + "/share"
	k.Check(os.Rename(path, unmounted))
	k.RunBackupTasks(31 * testbed.Day)
	k.MustEncrypt("payment-data", "p", "")
	for range 3 {
		k.MustRunTasks()
		k.Engine.Admission.WaitBackground()
		want([3]uint32{1, 1, 2})
		if got := k.Engine.Periodic.Backlog(); len(got) != 1 || got[0].Waiting != 2 || !strings.Contains(got[0].Reason, "backup") {
			t.Fatalf("got the backlog %+v, want two rotations that wait for a backup", got)
		}
	}

	k.Check(os.Rename(unmounted, path))
	k.RunBackupTasks(testbed.Day)
	k.MustRunTasks()
	k.Engine.Admission.WaitBackground()
	want([3]uint32{2, 2, 2})
}
