package backups_test

import (
	"context"
	"io"
	"testing"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/backups"
	"cryptoserve/engine/fault"
)

// slowShare delays one kind of call until it is released.
type slowShare struct {
	backupfile.Target
	slowList bool
	released chan struct{}
}

func (s slowShare) wait(ctx context.Context, slow bool) {
	if slow {
		select {
		case <-s.released:
		case <-ctx.Done():
		}
	}
}

func (s slowShare) List(ctx context.Context) ([]backupfile.Item, error) {
	s.wait(ctx, s.slowList)
	return s.Target.List(ctx)
}

func (s slowShare) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	s.wait(ctx, !s.slowList)
	return s.Target.Get(ctx, name)
}

// After a disk rollback, the first survey may take longer than any request waits.
func TestSlowFirstSurveyFailsClosed(t *testing.T) {
	t.Parallel()
	k := newSite(t, atVersion(6))
	lost := k.lose(func() { k.Check(k.upsert("t-lost")) })
	released := make(chan struct{})
	k.config.MinTimeout = 0
	k.config.Backups.Targets = []backups.BackupTarget{
		{Name: "hung", Storage: slowShare{k.share, true, released}},
		{Name: "local", Storage: slowShare{k.share, false, released}},
	}
	k.restart()
	k.wantHeldBack("a lost name", k.upsert("t-lost"))
	k.wantHeldBack("a destructive operation", k.Engine.Backups.CheckNoUnseenWrites())
	close(released)
	for k.upsert("t-new") != nil { // until the survey has ended
		time.Sleep(10 * time.Millisecond)
	}
	k.wantHeldBack("a lost name after the survey", k.upsert("t-lost"))
	k.WantRejected(k.Engine.Backups.CheckNoUnseenWrites(), fault.Conflict, lost)
}

func TestHungTargetBlocksNoImplicitCreation(t *testing.T) {
	t.Parallel()
	k := newSite(t, atVersion(6))
	k.config.MinTimeout = 0
	k.config.Backups.Targets = []backups.BackupTarget{{Name: "hung", Storage: slowShare{k.share, true, nil}}}
	k.restart()
	k.Check(k.upsert("t-new"))
}
