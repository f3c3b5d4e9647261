package state

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestBackupReportsWithholdNames compares states in which a tenant has a record in every table or in none, so that the
// reports mention every type of record.
func TestBackupReportsWithholdNames(t *testing.T) {
	full, bare, broken := world(t), New(), world(t)
	mustApply(t, bare, statetest.NewCluster(), statetest.NewTenant("ten-a"), statetest.NewTenant("ten-b"))
	edit(broken, func(txn *memdb.Txn) { dropAll(txn, tableContexts, indexID+"_prefix", "ten-a") })
	reports := func(visible func(string) bool) (lines []string) {
		for _, pair := range [][2]*memdb.MemDB{{bare, full}, {full, bare}, {broken, full}} {
			b, current := backupOf(pair[0]), NewView(pair[1], 60)
			b.LimitNames(visible)
			kept, _ := keptBy(b, current)
			lost, _ := changedBy(b, current)
			lines = slices.Concat(lines, kept, lost, b.Report().Problems, b.KeysUnder(1))
		}
		return lines
	}
	all, withheld := reports(func(string) bool { return true }), reports(func(string) bool { return false })
	if len(all) != len(withheld) {
		t.Errorf("%d lines with names, %d without", len(all), len(withheld))
	}
	for _, name := range []string{
		statetest.Orchard, statetest.Press, statetest.StrongRule, statetest.AppID("ten-a"), statetest.UserID("ten-a", 1),
	} {
		has := func(line string) bool { return strings.Contains(line, name) }
		if !slices.ContainsFunc(all, has) {
			t.Errorf("no report mentions %s", name)
		}
		if i := slices.IndexFunc(withheld, has); i >= 0 {
			t.Errorf("%s is revealed: %s", name, withheld[i])
		}
	}
}

func TestOperatorAuditScopeSurvivesRestore(t *testing.T) {
	restrict := command.ChangeSettings{Tenant: "ten-c", Settings: entity.Settings{
		Revision: 1, OperatorAuditScope: entity.ApplianceScope,
	}}
	old := hsmWorld(t, 3)
	mustApply(t, old, statetest.NewTenant("ten-c"))
	requireRefused(t, old, restrict, fault.Conflict)

	db := hsmWorld(t, 4)
	mustApply(t, db, statetest.NewTenant("ten-c"))
	before := backupOf(db)
	mustApply(t, db, restrict)
	after := mustRestore(before, NewView(db, 60), 5000)
	if got := after.Tenant("ten-c").Record().EffectiveSettings().OperatorScope(); got != entity.ApplianceScope {
		t.Errorf("the restore reset the scope to %s", got)
	}
}
