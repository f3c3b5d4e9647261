package hsmkeys_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// The second engine has the journal of the first and no requests, like the first after a crash.
func TestOnlyUnproposedKeysAreDeletedAfterACrash(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	restart := func() error { return c.Second.HSMKeys.DeleteUnfinishedKeys(t.Context()) }

	c.OnPeerCall = func() error {
		err := restart()
		if left, listErr := c.HSM.ResidentKeys(t.Context()); errors.Join(err, listErr) != nil || len(left) > 0 {
			t.Errorf("got keys %v and error %v after a restart, want none", left, errors.Join(err, listErr))
		}
		return errors.New("crashed")
	}
	_, _ = c.Create("unproposed")

	c.OnPeerCall = func() error { return c.Engine.HSMKeys.DeleteUnfinishedKeys(t.Context()) }
	c.State.OnPropose(func(context.Context) error { return restart() })
	info, err := c.Create("proposed")
	c.Require(err, fault.Unknown, 1)
	c.State.OnPropose(nil)

	rolledBack := filepath.Join(c.JournalDir, keys.ResidentLabel(info.Versions[0].Wrapped)+".unfinished")
	c.Check(os.WriteFile(rolledBack, nil, 0o600))
	c.Require(restart(), fault.Unknown, 1)

	c.State.FailWrites(fault.NotLeader)
	_, err = c.Create("never-logged")
	c.Require(err, fault.NotLeader, 1)
	c.State.FailWrites(fault.LedgerUnavailable)
	_, _ = c.Create("maybe-logged")
	c.State.FailWrites(nil)
	c.Require(restart(), fault.Unknown, 2)
}

// A disk snapshot that was taken during the generation has the journal file, but not the key's record.
func TestRollbackKeepsAProposedKey(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	snapshot := t.TempDir()
	c.OnPeerCall = func() error { return os.CopyFS(snapshot, os.DirFS(c.JournalDir)) }
	c.State.FailWrites(fault.LedgerUnavailable)
	_, err := c.Create("lost")
	c.Require(err, fault.LedgerUnavailable, 1)
	c.State.FailWrites(nil)

	c.Check(os.CopyFS(c.JournalDir, os.DirFS(snapshot)))
	if files, _ := filepath.Glob(filepath.Join(c.JournalDir, "*.unfinished")); len(files) != 1 {
		t.Fatalf("got journal files %v after the rollback, want one", files)
	}
	c.Require(c.Engine.HSMKeys.DeleteUnfinishedKeys(t.Context()), fault.Unknown, 1)
}

func TestNewKeyWaitsForAPeersGeneration(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	c.BusyChecks = 1
	_, err := c.Create("patient")
	c.Require(err, fault.Unknown, 1)
}

// A software token returns with the disk, so it has the marker of a key that was committed after the snapshot.
func TestMarkedKeyIsKeptWhileABackupHasUnseenWrites(t *testing.T) {
	c := testbed.NewResidentCluster(t)
	_, _, err := c.HSM.GenerateRecordedKey(t.Context(), "", algs.ECDSAP256, func(label string) error {
		return os.WriteFile(filepath.Join(c.JournalDir, label+".unfinished"), nil, 0o600)
	})
	c.Check(err)
	held := entity.HeldBackup{ID: "backup_20260304t050607z_0123456789abcdef", Reason: entity.HoldUnseen, Node: "node_1"}
	c.Apply(command.SetBackupReview{Review: entity.BackupReview{Revision: 1, Held: []entity.HeldBackup{held}}})
	c.Require(c.Engine.HSMKeys.DeleteUnfinishedKeys(t.Context()), fault.Conflict, 1)

	c.Apply(command.SetBackupReview{Review: entity.BackupReview{Revision: 2}})
	c.Require(c.Engine.HSMKeys.DeleteUnfinishedKeys(t.Context()), fault.Unknown, 0)
}
