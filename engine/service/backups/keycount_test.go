package backups_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/service/contexts"
)

func TestCountOfKeysInNoBackupFollowsChanges(t *testing.T) {
	t.Parallel()
	const contextCount = 200
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	for i := range contextCount {
		k.NewContext(k.Tenant, contexts.ContextSpec{Name: fmt.Sprintf("customer-%03d", i)})
	}
	k.Create("bucket")
	k.WantFindings()

	for i, name := range []string{"customer-000", "customer-199", "customer-000"} {
		k.Rotate(name)

		var visits atomic.Int64
		k.Store.Node.View().CountVisits(&visits)
		warnings := k.Engine.Backups.BackupStatus().Warnings
		k.Store.Node.View().CountVisits(nil)

		if want := fmt.Sprintf("lacks %d of the keys", i+1); len(warnings) != 1 || !strings.Contains(warnings[0].Reason, want) {
			t.Errorf("got %+v, want a warning that says %q", warnings, want)
		}
		if n := visits.Load(); n >= contextCount {
			t.Errorf("the status visited %d records, want fewer than one per key", n)
		}
	}
}
