package backups

import (
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestRunMatchesOnlyItsOptions(t *testing.T) {
	specs := []RestoreSpec{
		{}, {IgnoreProblems: true}, {Force: true, NewCluster: true}, {UseBackupKeys: []string{"t/a", "t/b"}},
		{UseBackupKeys: []string{"t/a"}}, {UseBackupKeys: []string{entity.AllKeys}},
	}
	for i, asked := range specs {
		run := &entity.BackupRun{ID: "run_" + runTimeLayout + "_0123456789abcdef" + asked.runSuffix(true)}
		if len(run.ID) > entity.BackupNameMax {
			t.Errorf("the state machine would reject the ID %s", run.ID)
		}
		for j, approved := range specs {
			if approved.matchesRun(run) != (i == j) {
				t.Errorf("%+v matches the run of %+v: got %v", approved, asked, i != j)
			}
		}
	}
	if reordered := (RestoreSpec{UseBackupKeys: []string{"t/b", "t/a", "t/b"}}); reordered.digest() != specs[3].digest() {
		t.Error("the order of the keys matters")
	}
}
