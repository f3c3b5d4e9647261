package backups

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/nodes"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
	"cryptoserve/engine/sys/deadline"
)

// A survey lists this node's targets, places every backup and records what it finds in the review.
type surveyor struct {
	placer Placer // used by the running survey only
	result atomic.Pointer[survey]

	mu      sync.Mutex
	started time.Time
	done    chan struct{} // closed when the latest survey has ended
}

// survey is the immutable result of a survey.
type survey struct {
	revision  uint64 // of the review that it describes
	relations map[string]stamp.Relation
	names     map[string]map[entity.ClientName]bool // by held backup; absent until it has been read
	unread    []string                              // names of targets and nodes
}

func (s *Service) newPlacer() Placer {
	return Placer{
		HSM: s.hsm, View: s.store.View,
		Barrier: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, recordTimeout)
			defer cancel()
			return s.store.Barrier(ctx)
		},
		ReadPast: func(r io.Reader) (*stamp.Past, error) { return s.config.Archive.ReadPast(r) },
		Compare: func(r io.Reader) (entity.BackupDifference, error) {
			state, err := s.config.Archive.Read(r)
			if err != nil {
				return entity.BackupDifference{}, err
			}
			return state.Difference(), nil
		},
	}
}

// surveyRetry is the pause between the attempts of WatchTargets.
const surveyRetry = 5 * time.Second

// WatchTargets starts a survey if none has ended since the node started or the review changed, or if the targets are
// unchecked after a recovery. It does not block. Call it every second while the node has a lease.
func (s *Service) WatchTargets() {
	last, review := s.surveyor.result.Load(), s.review()
	if !s.targetsPending() && (last.relations == nil || last.revision != review.Revision || s.unchecked(review)) {
		s.startSurvey(surveyRetry)
	}
}

// awaitSurvey is like startSurvey, but waits until the survey has ended or has run for refreshWait.
func (s *Service) awaitSurvey(maxAge time.Duration) { s.waitForSurvey(s.startSurvey(maxAge)) }

func (s *Service) waitForSurvey(done <-chan struct{}, started time.Time) {
	select {
	case <-done:
	case <-s.runs.ctx.Done():
	case <-time.After(s.base.Timeout(refreshWait) - time.Since(started)):
	}
}

// startSurvey starts a survey, unless one is running or has started within maxAge.
func (s *Service) startSurvey(maxAge time.Duration) (done <-chan struct{}, started time.Time) {
	v := &s.surveyor
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.done != nil && (!isClosed(v.done) || time.Since(v.started) < maxAge) {
		return v.done, v.started
	}
	ended := make(chan struct{})
	v.done, v.started = ended, time.Now()
	go func() { // shutdown must not wait for it, because a read from a hung share cannot be canceled
		defer close(ended)
		err := s.runSurvey(s.runs.ctx)
		if errors.Is(err, fault.Conflict) { // another node has recorded its findings first
			err = s.runSurvey(s.runs.ctx)
		}
		if err != nil && s.runs.ctx.Err() == nil {
			s.log.Warn("failed to check backups for unseen writes; retrying", "error", err)
		}
	}()
	return v.done, v.started
}

func (s *Service) runSurvey(ctx context.Context) error {
	view, placer := s.store.View(), &s.surveyor.placer
	if s.config.Archive == nil || view.Cluster() == nil || nodes.IsStandby(view, s.nodes.ID) ||
		s.store.Lease() == 0 || ctx.Err() != nil {
		return nil
	}
	ctx, cancel := deadline.WithTimeout(ctx, checkTimeout) // a stalled download must not prevent all later surveys
	defer cancel()
	before, recovery := s.review(), view.Recovery()
	recovering := recovery != 0 && before.Checked != recovery
	files, unread := s.listFiles(ctx, recovering || len(before.Held) > 0)
	found, err := placer.place(ctx, files, before)
	if err != nil {
		return err
	}
	next := s.reviewWith(before, found, recovering, len(unread) == 0)
	if len(unread) == 0 {
		placer.retain(files)
		if recovering && (s.CanBackUp() || s.base.SingleNode()) {
			next.Checked = recovery
		}
	}
	s.settleRestored(ctx, next, found)
	if err := s.saveReview(ctx, before, next); err != nil {
		return err
	}
	s.surveyor.result.Store(&survey{next.Revision, found.relations, s.heldNames(ctx, next, found), unread})
	return nil
}

func (s *Service) targetsPending() bool {
	return s.config.TargetsPending != nil && s.config.TargetsPending()
}

// listFiles returns the backups in this node's targets and, if withPeers is set, in the directories of other nodes. It
// also names the places that may have backups but could not be listed.
func (s *Service) listFiles(ctx context.Context, withPeers bool) (files []storedFile, unread []string) {
	if s.targetsPending() {
		unread = append(unread, "the targets in the cluster settings")
	}
	view, targets := s.store.View(), s.BackupTargets()
	if withPeers {
		targets = slices.Concat(targets, s.remoteTargets(ctx))
	}
	schedule, perNode := s.activeSchedule(), false
	scheduled := func(t BackupTarget) bool { return schedule != nil && t.Name == schedule.Target }
	for _, t := range targets {
		if t.Problem != "" {
			if perNode { // otherwise, that node's scheduled backups are in a shared target
				unread = append(unread, "the directory of an unreachable node")
			}
			continue
		}
		l := s.listWithin(ctx, &t)
		perNode = perNode || l.onHost && scheduled(t)
		found, err := filesIn(&t, l, view.Cluster())
		if err != nil {
			unread = append(unread, "target "+t.Name)
		}
		files = append(files, found...)
	}
	if schedule != nil && len(targets) > 0 && !slices.ContainsFunc(targets, scheduled) {
		unread = append(unread, "target "+schedule.Target+", which is not configured on this node")
	}
	return files, slices.Compact(unread)
}

// settleRestored settles the backups that another node has restored before protocol version 6, when it cannot change
// this node's review. If this node joined later, it has never held them, but its retention must spare them too if the
// restore was partial.
func (s *Service) settleRestored(ctx context.Context, review *entity.BackupReview, found *placement) {
	here := s.store.View().Past()
	for _, id := range here.Restored {
		e, reason := found.read[id], review.Hold(id).Reason
		if e == nil || e.past == nil || found.relations[id] != stamp.Ancestor {
			continue
		}
		prunable := reason == 0 && e.past.Cluster == here.Cluster && !slices.Contains(review.Settled, id)
		if reason != entity.HoldUnseen && !prunable {
			continue
		}
		e.difference = nil // it may predate the restore
		if s.surveyor.placer.compare(ctx, e) == nil {
			settleRestore(review, e.past, e.difference.LostKeys)
		} else {
			found.relations[id] = stamp.Unplaced
		}
	}
}

// heldNames returns the names that only the backups with unseen writes have, as far as those have ever been readable.
func (s *Service) heldNames(
	ctx context.Context, review *entity.BackupReview, found *placement,
) map[string]map[entity.ClientName]bool {
	all := map[string]map[entity.ClientName]bool{}
	for _, h := range review.Held {
		known, e := s.surveyor.result.Load().names[h.ID], found.read[h.ID]
		switch {
		case h.Reason != entity.HoldUnseen:
		case known != nil:
			all[h.ID] = known
		case e != nil && e.past != nil && s.surveyor.placer.compare(ctx, e) == nil:
			all[h.ID] = e.difference.Names
		}
	}
	return all
}

// annotate adds the results of the last survey to a list. A backup that is newer than that survey is unplaced, unless
// the cluster has created it.
func (s *Service) annotate(list []BackupInfo) {
	here, review, last := s.store.View().Past(), s.review(), s.surveyor.result.Load()
	for i := range list {
		b := &list[i]
		switch {
		case holdsUnseen(review, b.ID):
			b.Relation = stamp.Unseen
		case slices.Contains(here.Created, b.ID):
			b.Relation = stamp.Ancestor
		default:
			b.Relation = last.relations[b.ID]
		}
		b.Held, b.Settled = review.Hold(b.ID).Reason != 0, slices.Contains(review.Settled, b.ID)
	}
}

// relationOf places a backup that has been read in the history of this cluster.
func (s *Service) relationOf(id string, state LoadedState) stamp.Relation {
	here, past := s.store.View().Past(), state.Past()
	past.Backup = id
	relation := stamp.Place(here, past)
	switch {
	case holdsUnseen(s.review(), id):
		return stamp.Unseen
	case relation == stamp.Ancestor && stamp.Doubtful(here, past):
		return confirm(state.Difference())
	}
	return relation
}
