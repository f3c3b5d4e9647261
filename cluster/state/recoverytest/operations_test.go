package recoverytest

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// fork starts a new site from a backup or a stale replica. The old site continues.
func (w *world) fork(from *backup) {
	w.forks++
	var s *site
	switch kind := w.IntN(8); {
	case kind == 0:
		s = w.newSite(newestVersion) // a replacement cluster, for an in-place restore
		w.try(s, createTenant)
		w.try(s, createOwner)
		w.try(s, createContext)
		w.restore(s, from, w.coin(), false)
	case kind < 4:
		s = w.newSite(newestVersion)
		w.logf(s, "SITE RESTORE of %s", from.name)
		copied, err := from.CopyInto(s.view(), w.now, nil)
		w.must(err)
		s.db, s.knowledge, s.restored = w.reload(copied), from.knowledge, from.restored
		w.checkFork(s, from, true)
	default:
		s = from.clone(w.id("site"))
		reset := command.ResetMembers{Survivor: oneOf(w, from.View().ActiveMembers()...).ID, At: w.now}
		if from.since5() || w.releasedFork || w.coin() {
			reset.History, reset.Index = w.Uint64()|1, s.index
		} else {
			w.releasedFork = true
		}
		if kind == 4 && from.since5() { // a resume with data loss keeps the members
			start := command.StartHistory{History: reset.History, At: w.now}
			w.logf(s, "RESUMED from %s with history %d", from.name, start.History)
			if out, _ := w.apply(s, start); out.Refused != 0 {
				w.failf("StartHistory: %s", out.Detail)
			}
			w.checkFork(s, from, false)
			if _, changes := w.apply(s, start); len(changes) > 0 {
				w.failf("StartHistory started the same history twice")
			}
			break
		}
		w.logf(s, "FORCED from %s with history %d", from.name, reset.History)
		if out, _ := w.apply(s, reset); out.Refused != 0 {
			w.failf("ResetMembers: %s", out.Detail)
		}
		if reset.History != 0 {
			w.checkFork(s, from, false)
		}
	}
	w.sites = add(w, w.sites, s, maxSites)
}

func (w *world) restoreAny(s *site) {
	if w.coin() {
		w.recordApprovers(s)
	}
	b := oneOf(w, w.backups...)
	if s.unfinished != nil && w.IntN(4) > 0 {
		b = s.unfinished
	}
	switch n := w.IntN(8); {
	case entity.ConflictingGeneration(s.view().MasterKeys(), b.MasterKeys()) != 0, !s.since5() && w.coin():
	case n == 0:
		w.restoreAndUndo(s, b)
	case w.IntN(4) == 0:
		w.restore(s, b, w.coin(), n < 3, entity.AllKeys)
	default:
		w.restore(s, b, w.coin(), n < 3)
	}
}

func (w *world) finalize(s *site) { w.finalizeAtLeast(s, newestVersion) }

// finalizeFor gives a site the protocol version that a restore of the backup needs.
func (w *world) finalizeFor(s *site, b *backup) { w.finalizeAtLeast(s, b.restoreVersion()) }

func (b *backup) restoreVersion() uint32 {
	return max(command.MinimumVersion, b.View().Cluster().ProtocolVersion())
}

func (w *world) finalizeAtLeast(s *site, version uint32) {
	if s.view().Cluster().ProtocolVersion() < version {
		w.mustSubmit(s, command.FinalizeVersion{Version: version})
	}
}

var errInterrupted = errors.New("interrupted")

// restore restores a backup in place and checks the result.
func (w *world) restore(s *site, b *backup, rollBack, disturbed bool, choices ...string) {
	w.now++
	s.restored++
	r := &restoration{world: w, site: s, backup: b, options: w.restoreOptions(rollBack)}
	if w.IntN(4) == 0 {
		r.options.WaitFrom = w.now + day
	}
	r.options.UseBackupKeys = choices
	r.options.ApprovedBy = approversOfRestore(s)
	w.finalizeFor(s, b)
	r.rehearse()
	w.logf(s, "RESTORE of %s, roll back: %t, choices: %q", b.name, rollBack, choices)
	if disturbed {
		r.runDisturbed()
	} else {
		r.run()
	}
}

func (w *world) restoreOptions(rollBack bool) entity.RestoreOptions {
	noRequests := func(string) keys.Usage { return keys.Usage{} }
	return entity.RestoreOptions{At: w.now, RollBack: rollBack, LocalUsage: noRequests}
}

// restoration is one in-place restore.
type restoration struct {
	*world
	site    *site
	backup  *backup
	options entity.RestoreOptions
	plan    entity.RestorePlan
	// planOutdated means that other commands were applied after the rehearsal.
	planOutdated bool
}

func (r *restoration) rehearse() {
	var err error
	r.plan, err = r.backup.Plan(r.site.view(), r.options)
	r.must(err)
}

// restoreOn runs the restore on a site and returns its commands.
func (r *restoration) restoreOn(s *site) (proposed []command.Command) {
	r.must(r.backup.Restore(s.view, r.options, func(c command.Command) (command.Outcome, error) {
		proposed = append(proposed, c)
		out, _ := r.apply(s, c)
		if _, records := c.(command.RestoreRecords); out.Refused != 0 || records && out.Total != 0 {
			r.failf("the state machine did not accept the plan: %T: %+v", c, out)
		}
		return out, nil
	}))
	return proposed
}

// run runs the restore without concurrent writes.
func (r *restoration) run() {
	s := r.site
	old := s.view()
	before, replica := factsOf(old), &site{db: r.reload(old), index: s.index}
	if !maps.Equal(quotaCounts(s), quotaCounts(replica)) {
		r.failf("the quota counts are %v, but %v after a reload", quotaCounts(s), quotaCounts(replica))
	}
	proposed := r.restoreOn(s)
	after := factsOf(s.view())
	r.check(before, after, true)
	r.checkPlan(before, after)
	r.checkLabels(before, after)
	r.checkPlannedApprovers(before, after)

	for _, c := range proposed {
		r.apply(replica, c)
	}
	if replica.view().Digest() != after.digest { // which also shows that planning modified no shared record
		r.failf("a second replica has another digest")
	}
	if r.releasedFork && r.reports("is combined with another store") {
		return // nothing tells the stores' unstamped secrets apart, so a repetition may schedule a value that it listed
	}
	r.options.At += 1000
	if again := r.restoreOn(s.clone("")); len(again) != 2 {
		first := r.plan
		r.rehearse()
		r.failf("a repeated restore writes again: %q %q; the first skipped %q", r.plan.Added.Lines, r.plan.Changed.Lines, first.Skipped.Lines)
	}
}

// runDisturbed splits the restore into single steps, as a large one is split into batches. It submits ordinary commands
// in between, and may stop after any command.
func (r *restoration) runDisturbed() {
	s := r.site
	before, left, writes := factsOf(s.view()), r.IntN(24), 2
	propose := func(c command.Command) (command.Outcome, error) {
		if left--; left < 0 {
			return command.Outcome{}, errInterrupted
		}
		if writes > 0 && r.IntN(4) == 0 {
			writes, r.planOutdated = writes-1, true
			r.check(before, factsOf(s.view()), false)
			if r.logf(s, "RESTORE pauses"); r.IntN(4) == 0 {
				r.backUp(s)
			}
			for range 1 + r.IntN(3) {
				r.ordinary(s)
			}
			before = factsOf(s.view())
		}
		out, _ := r.apply(s, c)
		return out, out.Err("restore")
	}
	err := r.backup.Restore(s.view, r.options, func(c command.Command) (total command.Outcome, err error) {
		batch, ok := c.(command.RestoreRecords)
		if !ok {
			return propose(c)
		}
		for steps := range slices.Chunk(batch.Steps, 1) {
			batch.Steps = steps
			out, err := propose(batch)
			if err != nil {
				return out, err
			}
			total.Total += out.Total
		}
		return total, nil
	})

	stopped := errors.Is(err, errInterrupted)
	if !stopped && entity.ConflictingGeneration(s.view().MasterKeys(), r.backup.MasterKeys()) == 0 {
		r.must(err)
	}
	after := factsOf(s.view())
	r.check(before, after, false)
	s.unfinished = r.backup
	if err != nil {
		r.interrupted++
		r.logf(s, "RESTORE is interrupted")
		return
	}
	r.logf(s, "RESTORE ends")
	knew := s.knowledge
	s.sure = s.sure.union(r.backup.sure)
	event := r.newEvent(s)
	r.checkRevocations(after, after, knew, event)
	r.noteLeftOut(after, event)
}

// restoreAndUndo rolls a site back and then restores the backup from before that. Every permit must return, except those
// that a restore without a rollback withdraws too.
func (w *world) restoreAndUndo(s *site, b *backup) {
	w.undos++
	w.finalizeFor(s, b)
	undo, plain := w.snapshot(s), s.clone("")
	w.keep(s, undo)
	(&restoration{world: w, backup: b, options: w.restoreOptions(false)}).restoreOn(plain)
	w.restore(s, b, true, false)
	if w.coin() {
		w.coldStart(s)
	}
	w.restore(s, undo, true, false)
	kept, after := factsOf(plain.view()), factsOf(s.view())
	for _, p := range undo.facts.list {
		if key, ok := undo.facts.bySubject[p.subject].record.(*entity.Context); ok &&
			!sameNameAndVersion(kept.bySubject[p.subject].record.(*entity.Context), key) {
			continue // the change of its name or active version is not a rollback, and ends the chance to undo one
		}
		if p.what == "allows short keys" && undo.sure.union(b.maybe) != undo.sure {
			continue // a recovered algorithm policy and the earlier one may each allow them by another field
		}
		grant := strings.Contains(p.what, "crypts in ") || strings.HasPrefix(p.what, "manages ")
		if a, ok := undo.facts.bySubject[p.subject].record.(*entity.Application); ok && grant && kept.permits[p] &&
			!reflect.DeepEqual(a.PrefixGrants, kept.Application(a.ID).PrefixGrants) {
			continue // likewise, a recovered prefix grant may have replaced a grant, or the reverse
		}
		// The plain restore may have spared a last owner or operator from a lost revocation, which no undo reverses.
		if kept.permits[p] && !after.permits[p] && !p.endsWithUser() && !w.stillRevoked(p, undo.with(b.knowledge)) {
			w.failf("the undo did not bring back %v", p)
		}
	}
}

// quotaCounts returns the nonzero counts, which are not part of the digest.
func quotaCounts(s *site) map[[3]string]int64 {
	counts := map[[3]string]int64{}
	all, _ := s.db.Txn(false).Get("tallies", "id")
	for record := all.Next(); record != nil; record = all.Next() {
		if c := reflect.ValueOf(record).Elem(); c.FieldByName("n").Int() != 0 {
			counts[[3]string{c.Field(0).String(), c.Field(1).String(), c.Field(2).String()}] = c.FieldByName("n").Int()
		}
	}
	return counts
}
