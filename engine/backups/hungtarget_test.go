package backups_test

import (
	"context"
	"errors"
	"testing"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/backups"
	"cryptoserve/engine/internal/testbed"
)

// hungShare cancels its caller's context, but like a hung network share it does not return.
type hungShare struct {
	backupfile.Target
	cancel  context.CancelFunc
	release <-chan struct{}
}

func (h hungShare) List(context.Context) ([]backupfile.Item, error) {
	h.cancel()
	<-h.release
	return nil, errors.New("released")
}

// Clients have no timeout for these operations, so the node must end them.
func TestHungShareDoesNotBlockRequests(t *testing.T) {
	t.Parallel()
	targets, path := testbed.NewTargets(t)
	k := testbed.NewBackupFixture(t, targets, path)
	id := k.Create("local").Backup
	hang := func() context.Context {
		ctx, cancel := context.WithCancel(t.Context())
		share := hungShare{targets[0].Storage, cancel, t.Context().Done()}
		k.Engine.Backups.SetBackupTargets([]backups.BackupTarget{{Name: "local", Storage: share}})
		return ctx
	}
	if _, err := k.Engine.Backups.Locate(hang(), id, ""); err == nil {
		t.Error("found a backup on a hung share")
	}
	var list backups.BackupList
	k.Check(k.Engine.Backups.ListTargets(hang(), &list))
	if list.Targets[0].Problem == "" {
		t.Error("the list does not report the hung share")
	}
}
