package backups

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/deadline"
)

// A survey lists this node's targets, places every backup and records what it finds in the review.
type surveyor struct {
	placer Placer // used by the running survey only
	result atomic.Pointer[survey]
	// suspect is set from when a target that may not have been read before lists a backup of which the cluster has no
	// record, until a survey has saved its findings. Nothing else reveals a disk rollback.
	suspect atomic.Bool
	// checkedForRollback is set once a survey has placed the backups, and forked if necessary.
	checkedForRollback atomic.Bool
	// readAll is set once the targets of all nodes have been read since the cold start, with every backup of which the
	// cluster has no record. readTargets has the names of this node's targets that it has read in that way.
	readAll     atomic.Bool
	readTargets sync.Map
	// skippedNumbers is set once skipNumbers has succeeded.
	skippedNumbers atomic.Bool
	targets        sync.Map // availability by Target.String

	mu     sync.Mutex
	latest surveyRun
}

type surveyRun struct {
	started time.Time
	done    chan struct{} // closed when the survey has ended
}

// survey is the immutable result of a survey.
type survey struct {
	revision  uint64 // of the review that it describes
	relations map[string]stamp.Relation
	names     map[string]map[entity.ClientName]bool // by held backup; absent until it has been read
	covered   coverage
	// awaited describes the places that kept the survey from setting surveyor.readAll.
	awaited loss.Risks
}

// ended reports whether any survey has ended since the node started.
func (v *survey) ended() bool { return v.relations != nil }

// complete reports whether the survey has read every target.
func (v *survey) complete() bool { return v.ended() && len(v.covered.gaps()) == 0 }

func (s *Service) newPlacer() Placer {
	return Placer{
		Keys: s.keys, View: s.store.View,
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

const (
	// surveyRetry is the pause between the attempts of WatchTargets.
	surveyRetry = 5 * time.Second
	// surveyWait is how long a request that depends on a survey waits for it.
	surveyWait = 5 * time.Second
)

// WatchTargets starts a survey if none has ended since the node started or opened its targets or the review changed, or
// if a target is failing, or unchecked after a recovery or a cold start. It does not block. Call it every second while
// the node has a lease.
func (s *Service) WatchTargets() {
	last, review := s.surveyor.result.Load(), s.review()
	outdated := !last.ended() || last.revision != review.Revision || last.covered.pending
	failing := slices.ContainsFunc(s.BackupTargets(), func(t BackupTarget) bool { return s.availabilityOf(&t).err != nil })
	awaited := len(last.awaited) > 0 && s.awaitsTargets()
	if !s.targetsPending() && (outdated || failing || awaited || s.unchecked(review) || s.mayBeRolledBack()) {
		s.startSurvey(surveyRetry)
	}
}

// awaitSurvey is like startSurvey, but waits until the survey has ended or has run for surveyWait.
func (s *Service) awaitSurvey(maxAge time.Duration) {
	s.waitForSurvey(s.startSurvey(maxAge), surveyWait)
}

func (s *Service) waitForSurvey(run surveyRun, limit time.Duration) {
	select {
	case <-run.done:
	case <-s.runs.ctx.Done():
	case <-time.After(s.base.Timeout(limit) - time.Since(run.started)):
	}
}

// startSurvey starts a survey, unless one is running or has started within maxAge.
func (s *Service) startSurvey(maxAge time.Duration) surveyRun {
	v := &s.surveyor
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.latest.done != nil && (!isClosed(v.latest.done) || time.Since(v.latest.started) < maxAge) {
		return v.latest
	}
	ended := make(chan struct{})
	v.latest = surveyRun{time.Now(), ended}
	go func() { // shutdown need not wait for it, because it saves nothing once s.runs.ctx is canceled
		defer close(ended)
		err := s.runSurvey(s.runs.ctx)
		if errors.Is(err, fault.Conflict) { // another node has recorded its findings first
			err = s.runSurvey(s.runs.ctx)
		}
		if err != nil && s.runs.ctx.Err() == nil {
			s.log.Warn("failed to check backups for unseen writes; retrying", "error", err)
		}
	}()
	return v.latest
}

func (s *Service) runSurvey(ctx context.Context) error {
	view, placer := s.store.View(), &s.surveyor.placer
	if s.config.Archive == nil || view.Cluster() == nil || nodes.IsStandby(view, s.nodes.ID) ||
		s.store.Lease() == 0 || ctx.Err() != nil {
		return nil
	}
	ctx, cancel := deadline.WithTimeout(ctx, checkTimeout)
	defer cancel()

	remoteTargets := sync.OnceValue(func() []BackupTarget { return s.remoteTargets(ctx) })
	if s.awaitsTargets() {
		go remoteTargets() // concurrently with askPeers, so that a peer that hangs delays the survey only once
	}

	reports, err := s.askPeers(ctx)
	if err != nil {
		return err
	}

	before := s.review()
	recovery := s.store.View().Recovery()
	recovering := recovery != 0 && before.Checked != recovery
	var remote []BackupTarget
	if s.awaitsTargets() || recovering || len(before.Held) > 0 {
		remote = remoteTargets()
	}

	files, covered := s.listFiles(ctx, remote)
	found, err := placer.place(ctx, files, before)
	if err != nil {
		return err
	}

	hold := func() error {
		const recovering, complete = true, false // the fork is a recovery, and the next survey completes this one
		return s.saveReview(ctx, before, s.reviewWith(before, found, recovering, complete))
	}
	if err := s.forkIfRolledBack(ctx, found.unseen(), hold); err != nil {
		return err
	}
	s.surveyor.checkedForRollback.Store(true)
	if s.store.View().Recovery() != recovery {
		return s.runSurvey(ctx) // the survey after a recovery is stricter
	}

	complete := len(covered.gaps()) == 0
	next := s.reviewWith(before, found, recovering, complete)
	if complete {
		placer.retain(files)
		if recovering && (s.CanBackUp() || s.base.SingleNode()) {
			next.Checked = recovery
		}
	}
	s.settleRestored(ctx, next, found)
	if err := s.saveReview(ctx, before, next); err != nil {
		return err
	}

	awaited := slices.Concat(unreadRisks(covered.unread), s.unreadOnPeers(reports, &covered))
	if !found.hasUnreadable() {
		s.noteRead(&covered, awaited)
	}

	s.surveyor.suspect.Store(false)
	s.surveyor.result.Store(&survey{next.Revision, found.relations, s.heldNames(ctx, next, found), covered, awaited})
	return nil
}

func (s *Service) targetsPending() bool {
	return s.config.TargetsPending != nil && s.config.TargetsPending()
}

// listFiles returns the backups in this node's targets and in the given directories of other nodes.
func (s *Service) listFiles(ctx context.Context, remote []BackupTarget) (files []storedFile, covered coverage) {
	if s.targetsPending() {
		covered.pending = true
		covered.unread = append(covered.unread, "the targets in the cluster settings")
	}
	view := s.store.View()
	targets := slices.Concat(s.BackupTargets(), remote)
	schedule, perNode := s.activeSchedule(), false
	scheduled := func(t BackupTarget) bool { return schedule != nil && t.Name == schedule.Target }
	listings := s.listAll(ctx, targets)
	for i, t := range targets {
		if t.Problem != "" {
			if perNode { // otherwise, that node's scheduled backups are in a shared target
				covered.unread = append(covered.unread, unreachableDirectory)
			}
			continue
		}
		l := listings[i]
		perNode = perNode || l.onHost && scheduled(t)
		found, err := filesIn(&t, l, view.Cluster())
		if err != nil {
			covered.unread = append(covered.unread, "target "+t.Name)
		} else {
			covered.add(&t, l, view.Cluster().MountedTargets)
		}
		files = append(files, found...)
	}

	if schedule != nil && len(targets) > 0 && !slices.ContainsFunc(targets, scheduled) {
		covered.elsewhere = schedule.Target
	}
	covered.unread = slices.Compact(covered.unread)
	return files, covered
}

// listAll lists the targets concurrently, so that one which hangs does not hide a suspect backup in another. Once
// there is one, requests are waiting for the survey, so it leaves targets that exceed surveyWait to the next.
func (s *Service) listAll(ctx context.Context, targets []BackupTarget) []listing {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	listings, began := make([]listing, len(targets)), time.Now()
	var calls sync.WaitGroup
	for i := range targets {
		if targets[i].Problem == "" {
			calls.Go(func() {
				listings[i] = s.listTracked(ctx, &targets[i])
				if s.hasSuspect(listings[i].items) {
					s.surveyor.suspect.Store(true)
					time.AfterFunc(s.base.Timeout(surveyWait)-time.Since(began), cancel)
				}
			})
		}
	}
	calls.Wait()
	return listings
}

// hasSuspect reports whether a listing sets surveyor.suspect.
func (s *Service) hasSuspect(items []backupfile.Item) bool {
	here, review, last := s.store.View().Past(), s.review(), s.surveyor.result.Load()
	return !last.complete() && slices.ContainsFunc(items, func(item backupfile.Item) bool {
		id := backupfile.IDOf(item.Name)
		_, placed := last.relations[id]
		return !placed && !here.Recorded(id) && !slices.Contains(review.Settled, id)
	})
}

// settleRestored settles the restored backups that the review does not account for, because a restore before protocol
// version 6 changed only its own node's Config.ReviewFile. A backup that this review has never held must be spared too
// if the restore was partial.
func (s *Service) settleRestored(ctx context.Context, review *entity.BackupReview, found *placement) {
	here := s.store.View().Past()
	fromFile := s.store.View().Cluster().BackupReview == nil
	for _, id := range here.Restored {
		e, reason := found.read[id], review.Hold(id).Reason
		if e == nil || e.past == nil || found.relations[id] != stamp.Ancestor {
			continue
		}
		prunable := reason == 0 && e.past.Cluster == here.Cluster && !slices.Contains(review.Settled, id)
		mayBeDecided := fromFile && review.Hold(id).Note() == entity.NoteChoice
		if reason != entity.HoldUnseen && !prunable && !mayBeDecided {
			continue
		}

		e.difference = nil // it may predate the restore
		if left, err := s.readRemainder(ctx, e); err == nil {
			settleRestore(review, e.past, left)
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
		b.Note = review.Hold(b.ID).Note()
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
