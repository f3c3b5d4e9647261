package backups_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/backups"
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
	k := newSite(t)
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
	k.awaitUpsert("t-new")
	k.wantHeldBack("a lost name after the survey", k.upsert("t-lost"))
	k.WantRejected(k.Engine.Backups.CheckNoUnseenWrites(), fault.Conflict, lost)
}

// awaitUpsert retries an implicit creation, as a client does.
func (k *site) awaitUpsert(name string) {
	k.T.Helper()
	k.retry(func() error { return k.upsert(name) })
}

func (k *site) retry(request func() error) {
	k.T.Helper()
	err := request()
	for end := time.Now().Add(enginetest.Timeout); err != nil && time.Now().Before(end); err = request() {
		time.Sleep(10 * time.Millisecond)
	}
	k.Check(err)
}

func TestHungTargetBlocksNoImplicitCreation(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	k.config.MinTimeout = 0
	hung := backups.BackupTarget{Name: "hung", Storage: slowShare{k.share, true, nil}}
	k.config.Backups.Targets = append(k.config.Backups.Targets, hung)
	k.restart()
	k.Check(k.upsert("t-new"))
}

// Old backups outlive their records, so most restarts find a suspect.
func TestHungTargetDoesNotDelayTheSurveyOfAnother(t *testing.T) {
	t.Parallel()
	for name, losesKey := range map[string]bool{"an ancestor": false, "a lost key": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newSite(t)
			operator := k.OperatorCall()
			k.RollBackAfter(func() {
				if losesKey {
					k.Check(k.upsert("t-lost"))
				}
				k.Check(testbed.Second(k.Engine.Backups.CreateBackup(t.Context(), operator, "local")))
			})

			k.config.MinTimeout = 0
			hung := backups.BackupTarget{Name: "hung", Storage: slowShare{k.share, true, nil}}
			k.config.Backups.Targets = append(k.config.Backups.Targets, hung)
			k.restart()
			if !losesKey {
				k.awaitUpsert("t-new")
				return
			}

			// The rollback is a recovery, after which an unread target holds back every name.
			k.retry(func() error { return k.dismiss(backups.Unchecked) })
			k.awaitUpsert("t-new")
			k.wantHeldBack("a lost name", k.upsert("t-lost"))
		})
	}
}

// stalledShare lists its backups, but every read times out.
type stalledShare struct{ *share }

func (s stalledShare) Get(context.Context, string) (io.ReadCloser, error) {
	s.reads.Add(1)
	return nil, backupfile.ErrNotResponding
}

func TestSurveyWaitsForAStalledTargetOnce(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	k.lose(func() { k.Create("local") })
	stalled := stalledShare{&share{Target: k.share}}
	k.config.Backups.Targets = []backups.BackupTarget{{Name: "local", Storage: stalled}}
	k.restart()

	_ = k.Engine.Backups.ConfirmNoUnseenWrites() // awaits one survey
	if reads := stalled.reads.Load(); reads != 1 {
		t.Errorf("the survey waited for %d reads", reads)
	}
	k.Check(k.upsert("t-new"))
}

func TestListDoesNotWaitForHungReads(t *testing.T) {
	t.Parallel()
	k := newSite(t)
	k.Create("local")
	k.config.MinTimeout = 0
	k.config.Backups.Targets = []backups.BackupTarget{{Name: "local", Storage: slowShare{k.share, false, nil}}}
	k.restart()
	list, err := k.Engine.Backups.ListBackups(t.Context(), k.OperatorCall())
	k.Check(err)
	problems := list.Targets[0].Problem
	for _, b := range list.Backups {
		problems += b.Problem
	}
	if !strings.Contains(problems, backupfile.ErrNotResponding.Error()) {
		t.Errorf("the list reports %q", problems)
	}
}
