package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/sys/deadline"
)

// listWait is how long a target may take to list its backups before ListBackups gives up, and before it is reported.
// Twice the duration of its last successful listing is added, so that a target that is always slow remains usable.
const listWait = 3 * time.Second

// availability describes the listings of one target by surveys.
type availability struct {
	began time.Time     // of the running listing, or zero
	took  time.Duration // of the last successful one
	err   error         // of the last one
}

func (s *Service) availabilityOf(t *BackupTarget) availability {
	stored, _ := s.surveyor.targets.Load(t.Storage.String())
	a, _ := stored.(availability)
	return a
}

func (s *Service) patience(a availability) time.Duration { return s.base.Timeout(listWait + 2*a.took) }

// listTracked is like listNow, but records the availability of this node's targets. Only the survey may call it.
func (s *Service) listTracked(ctx context.Context, t *BackupTarget) listing {
	if t.Node != "" {
		return listNow(ctx, t)
	}
	a := s.availabilityOf(t)
	a.began = time.Now()
	s.surveyor.targets.Store(t.Storage.String(), a)
	l := listNow(ctx, t)
	if l.err == nil {
		a.took = time.Since(a.began)
	} else if a.err == nil && s.runs.ctx.Err() == nil {
		s.log.Error("backup target is unavailable; retrying", "target", t.Name, "error", l.err)
	}
	s.surveyor.targets.Store(t.Storage.String(), availability{took: a.took, err: l.err})
	return l
}

// UnavailableTargets describes each target that this node cannot list, without paths or addresses. It omits the target
// of a backup that is reported as missing.
func (s *Service) UnavailableTargets() (list []string) {
	for _, t := range s.BackupTargets() {
		a, cause := s.availabilityOf(&t), "returns errors"
		switch hung := !a.began.IsZero() && time.Since(a.began) > s.patience(a); {
		case hung, errors.Is(a.err, backupfile.ErrNotResponding), errors.Is(a.err, context.Canceled):
			cause = "is not responding"
		case a.err == nil:
			continue
		case errors.Is(a.err, backupfile.ErrNoTarget):
			cause = "does not exist or is not mounted"
		case errors.Is(a.err, backupfile.ErrCredentials):
			cause = "denies access"
		}
		if s.missingBackup() == nil || s.checker.result.Load().expectedTarget() != t.Name {
			list = append(list, "The backup target "+t.Name+" "+cause+".")
		}
	}
	return list
}

func (r *checkResult) expectedTarget() string {
	if r.expected == nil {
		return ""
	}
	return r.expected.Target
}

// listedTarget is a target whose listing is already known.
type listedTarget struct {
	backupfile.Target
	listing listing
}

// List implements backupfile.Target.
func (l listedTarget) List(context.Context) ([]backupfile.Item, error) {
	return l.listing.items, l.listing.err
}

// fillPromptly is like ListTargets, but refreshes the findings and does not wait for a target that hangs.
func (s *Service) fillPromptly(ctx context.Context, list *BackupList) error {
	run, checked := s.startSurvey(0), make(chan struct{})
	checking, cancel := context.WithTimeout(ctx, s.base.Timeout(listWait))
	defer cancel()
	s.base.InBackground(func() {
		defer close(checked)
		s.checkBackups(s.runs.ctx, recordTimeout)
	})
	own, remote := s.listPromptly(ctx)
	s.waitForSurvey(run, refreshWait)
	err := s.listTargets(ctx, list, own, remote, s.readPromptly)
	s.markGoneKeys(list.Backups, slices.Concat(own, remote))
	select {
	case <-checked:
	case <-checking.Done():
	}
	list.Problem = s.firstProblem()
	return err
}

// readPromptly is like listTarget, but gives up on the manifests once the target stops returning data.
func (s *Service) readPromptly(ctx context.Context, t *BackupTarget, keys []sensitive.Bytes) ([]BackupInfo, error) {
	ctx, cancel := deadline.WithTimeout(ctx, s.patience(s.availabilityOf(t)))
	defer cancel()
	return s.listTarget(ctx, t, keys)
}

func notResponding(t *BackupTarget) error {
	return fmt.Errorf("backup: %w: check the %s", backupfile.ErrNotResponding, t.Storage)
}

// listPromptly lists the targets of this node and of the others concurrently, without waiting for those that hang.
func (s *Service) listPromptly(ctx context.Context) (own, remote []BackupTarget) {
	own = slices.Clone(s.BackupTargets())
	var calls sync.WaitGroup
	calls.Go(func() { remote = s.remoteTargets(ctx) })
	for i := range own {
		calls.Go(func() {
			t := &own[i]
			ctx, cancel := context.WithTimeout(ctx, s.patience(s.availabilityOf(t)))
			defer cancel()
			l := listNow(ctx, t)
			if l.err != nil && ctx.Err() != nil {
				l.err = notResponding(t)
			}
			t.Storage = listedTarget{t.Storage, l}
		})
	}
	calls.Wait()
	return own, remote
}
