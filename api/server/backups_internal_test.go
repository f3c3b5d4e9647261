package server

import (
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestBackupRunStates(t *testing.T) {
	for want, run := range map[string]*entity.BackupRun{
		"done":      {},
		"running":   {Pending: true},
		"failed":    {Failed: "the target is full"},
		"requested": {Restore: true, AskedBy: "user_1", Failed: "restoring a backup requires a second approver"},
		"rejected":  {Restore: true, AskedBy: "user_1", RejectedBy: "user_2", Failed: "the request was rejected"},
	} {
		if got := wireBackupRun(run).State; got != want {
			t.Errorf("%+v: got the state %s, want %s", run, got, want)
		}
	}
}
