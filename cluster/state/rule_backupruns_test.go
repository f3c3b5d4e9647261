package state

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func newRun(n int) command.RecordBackup {
	return command.RecordBackup{Run: entity.BackupRun{
		ID: fmt.Sprintf("run_%04d", n), Backup: "backup", Target: "local", Node: "node-1", At: int64(n),
	}}
}

func TestBackupSchedule(t *testing.T) {
	db := world(t)
	mustApply(t, db, statetest.NewSchedule(1), statetest.NewSchedule(2))
	if s := NewView(db, 0).Cluster().Backups; s == nil || s.Revision != 2 || s.EveryMinutes != 60 {
		t.Fatalf("backup settings: got %+v, want revision 2, every 60 minutes", s)
	}
	edits := map[string]func(*entity.BackupSchedule){
		"no target":     func(s *entity.BackupSchedule) { s.Target = "" },
		"keeps none":    func(s *entity.BackupSchedule) { s.Keep = 0 },
		"keeps endless": func(s *entity.BackupSchedule) { s.Weeks = entity.BackupKeepMax + 1 },
		"too seldom":    func(s *entity.BackupSchedule) { s.EveryMinutes = entity.BackupMinutesMax + 1 },
		"long target":   func(s *entity.BackupSchedule) { s.Target = strings.Repeat("x", 65) },
	}
	for name, change := range edits {
		c := statetest.NewSchedule(3)
		change(&c.Schedule)
		if out := applyAll(t, db, c)[0]; out.Refused != fault.Malformed {
			t.Errorf("%s: got %+v, want Malformed", name, out)
		}
	}
	if out := applyAll(t, db, statetest.NewSchedule(2))[0]; out.Refused != fault.Conflict {
		t.Errorf("an old revision: %+v", out)
	}
	if applyAll(t, db, statetest.NewSchedule(3))[0].Refused != 0 {
		t.Error("the next revision was refused")
	}
}

func TestBackupRuns(t *testing.T) {
	db := New()
	mustApply(t, db, statetest.NewCluster())
	for n := range entity.MaxBackupRuns + 10 {
		mustApply(t, db, newRun(n+1))
	}
	runs := NewView(db, 0).BackupRuns()
	if len(runs) != entity.MaxBackupRuns || runs[0].ID != "run_0011" || runs[len(runs)-1].ID != "run_0210" {
		t.Fatalf("%d runs from %s", len(runs), runs[0].ID)
	}
	if out := applyAll(t, db, newRun(210))[0]; out.Refused != fault.Conflict {
		t.Errorf("twice: %+v", out)
	}
	long := newRun(300)
	long.Run.Failed = strings.Repeat("x", entity.BackupTextMax+1)
	if out := applyAll(t, db, long)[0]; out.Refused != fault.Malformed {
		t.Errorf("a long reason: %+v", out)
	}
}

// TestScheduledRunOnce checks that only one of two leaders can start a scheduled run, and that the run can complete
// only once.
func TestScheduledRunOnce(t *testing.T) {
	db := New()
	mustApply(t, db, statetest.NewCluster())
	pending := func(n int, follows string, rehearse bool) command.RecordBackup {
		c := newRun(n)
		c.Run.Pending, c.Run.Scheduled, c.Run.Rehearse, c.Follows = true, true, rehearse, follows
		return c
	}
	mustApply(t, db, pending(1, "", false))
	if out := applyAll(t, db, pending(2, "", false))[0]; out.Refused != fault.Conflict {
		t.Fatalf("a second leader: %+v", out)
	}
	mustApply(t, db, pending(3, "", true)) // rehearsals are tracked separately
	ended := newRun(1)
	ended.Run.Scheduled = true
	mustApply(t, db, ended)
	if out := applyAll(t, db, ended)[0]; out.Refused != fault.Conflict {
		t.Fatalf("ended twice: %+v", out)
	}
	mustApply(t, db, pending(4, "run_0001", false))
	if runs := NewView(db, 0).BackupRuns(); len(runs) != 3 || !runs[0].Succeeded() || runs[1].Succeeded() {
		t.Fatalf("backup runs: got %+v, want 3, the first successful and the second not", runs)
	}
}

func TestTriggeredAndMountedRuns(t *testing.T) {
	triggered, mounted := newRun(2), newRun(1)
	triggered.Run.Triggered, mounted.Run.Mounted = true, true
	for _, out := range applyAll(t, finalizedAt(t, 3), triggered, mounted) {
		if out.Refused != fault.Malformed {
			t.Errorf("before version 4: %+v", out)
		}
	}
	db := finalizedAt(t, 4)
	mustApply(t, db, mounted)
	for n := range entity.MaxBackupRuns {
		triggered = newRun(n + 2)
		triggered.Run.Triggered = true
		mustApply(t, db, triggered)
	}
	view := NewView(db, 0)
	if runs := view.BackupRuns(); len(runs) != entity.MaxTriggeredRuns+1 || runs[0].ID != mounted.Run.ID {
		t.Errorf("%d runs from %s", len(runs), runs[0].ID)
	}
	if got := view.Cluster().MountedTargets; len(got) != 1 || got[0] != "local" {
		t.Errorf("mounted targets: %v", got)
	}
}
