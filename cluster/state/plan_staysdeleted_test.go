package state

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestPlanListsWhatStaysDeleted(t *testing.T) {
	grants := []entity.Grant{{Context: statetest.Orchard, Encrypt: true, Decrypt: true}}
	secret := writeSecret(stampedWorld(t), "db", 20)

	for want, deletion := range map[string]command.Command{
		"grants back: " + statetest.Orchard: command.ChangeApplication{
			Tenant: "ten-a", Application: appA, Before: grants, Grants: []entity.Grant{},
		},
		remainsDeleted: command.SetSecretDeleted{
			Secret: secret.Version.SecretRef, Versions: []uint32{1}, Deleted: true, At: 30,
		},
	} {
		db := stampedWorld(t)
		mustApply(t, db, secret)
		backup := backupOf(db)
		mustApply(t, db, deletion)

		plan := mustPlan(backup, NewView(db, 60))
		listed := slices.ContainsFunc(plan.Entries(entity.PlanDeleted), func(e *entity.PlanEntry) bool {
			return strings.Contains(e.Text, want)
		})
		if !listed {
			t.Errorf("got %q, want a deletion that says %q", plan.Kept.Lines, want)
		}
	}
}
