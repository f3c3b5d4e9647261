package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// Placer places stored backups in the history of a state. It reads only those of which the state has no record, and
// each of them once. It needs no running cluster, and is not safe for concurrent use.
type Placer struct {
	Keys derive.Source // of the purpose derive.Backup
	// View returns the state, and Barrier waits until that has all committed writes.
	View    func() usecase.View
	Barrier func(context.Context) error
	// ReadPast and Compare decode the plaintext of a backup; see Archive and LoadedState.Difference.
	ReadPast func(io.Reader) (*stamp.Past, error)
	Compare  func(io.Reader) (entity.BackupDifference, error)

	cache map[fileVersion]*examined
	// stalled has the targets on which a read has timed out during this placement. Their other files are not tried.
	stalled map[string]bool
}

// storedFile is one copy of a backup.
type storedFile struct {
	backupfile.Item
	id      string
	storage backupfile.Target
}

// examined is what has been read from a backup.
type examined struct {
	storedFile
	manifest   backupfile.Manifest // may be unauthenticated or empty
	past       *stamp.Past         // nil if the backup is unreadable
	difference *entity.BackupDifference
}

// includes reports whether the other backup is certainly an ancestor of e. Unreadable backups are grouped by their
// claims, which only shortens the report: retention deletes none of them.
func (e *examined) includes(other *examined) bool {
	if e.past != nil && other.past != nil {
		return stamp.Place(e.past, other.past) == stamp.Ancestor && !stamp.Doubtful(e.past, other.past)
	}
	a, b := &e.manifest, &other.manifest
	return e.past == other.past && a.ID != "" && !a.Authentic && !b.Authentic && a.Cluster == b.Cluster &&
		a.TimesForced == b.TimesForced && bytes.Equal(a.KeyCheck, b.KeyCheck) && backupfile.Compare(a, b) > 0
}

// placement is the result of placing all stored backups.
type placement struct {
	relations map[string]stamp.Relation // by backup ID; settled backups may be absent
	read      map[string]*examined
	ancestors []*examined
	// reported has the backups that need an operator, newest first.
	reported []*examined
}

// place places the given files. It fails if the HSM or the cluster is unavailable, but not for an unreadable file.
func (p *Placer) place(ctx context.Context, files []storedFile, review *entity.BackupReview) (*placement, error) {
	found := &placement{relations: map[string]stamp.Relation{}, read: map[string]*examined{}}
	here := p.View().Past()
	p.stalled = map[string]bool{}
	// An ancestor has records of older backups, which then need not be read.
	slices.SortStableFunc(files, func(a, b storedFile) int {
		restoredFirst := cmp.Compare(slices.Index(here.Restored, b.id), slices.Index(here.Restored, a.id))
		return cmp.Or(restoredFirst, strings.Compare(b.id, a.id))
	})
	for _, f := range files {
		created := func(a *examined) bool { return slices.Contains(a.past.Created, f.id) }
		held := holdsUnseen(review, f.id)
		switch {
		case found.relations[f.id] != stamp.Unplaced: // another copy was readable
		case slices.Contains(here.Created, f.id), !held && slices.ContainsFunc(found.ancestors, created):
			found.relations[f.id] = stamp.Ancestor
		case here.Recorded(f.id) || !slices.Contains(review.Settled, f.id):
			if err := p.placeFile(ctx, f, held, found); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

func (p *Placer) placeFile(ctx context.Context, f storedFile, held bool, found *placement) error {
	e, err := p.examine(ctx, f)
	if errors.Is(err, backupfile.ErrNotFound) { // pruned since it was listed
		return nil
	} else if err != nil {
		return err
	}
	view := p.View()
	here := view.Past()
	relation := stamp.Place(here, cmp.Or(e.past, &stamp.Past{Backup: f.id}))
	switch {
	case e.manifest.ID != "" && !bytes.Equal(e.manifest.MasterKCV, view.Cluster().MasterKCV),
		e.manifest.Authentic && e.manifest.Drill:
		relation = stamp.Unrelated
	case e.past == nil || relation != stamp.Ancestor || here.Recorded(f.id):
	case held:
		relation = stamp.Unseen // after a disk rollback, the cluster's stamps catch up with the backup's
	case stamp.Doubtful(here, e.past):
		switch err := p.compare(ctx, e); {
		case err == nil:
			relation = confirm(*e.difference)
		case errors.Is(err, backupfile.ErrNotFound):
			return nil
		case ctx.Err() != nil || errors.Is(err, fault.HSMUnavailable):
			return err
		default: // unreadable until the next attempt
			e, relation = &examined{storedFile: f, manifest: e.manifest}, stamp.Unplaced
		}
	}
	if relation != stamp.Ancestor && e.past != nil && e.past.Now.IsZero() && !held &&
		slices.ContainsFunc(found.ancestors, func(a *examined) bool { return a.includes(e) }) {
		relation = stamp.Ancestor // a rebuilt site knows nothing about its predecessor's time before protocol version 5
	}
	found.relations[f.id], found.read[f.id] = relation, e
	found.reported = slices.DeleteFunc(found.reported, func(o *examined) bool { return o.id == f.id })
	switch {
	case relation == stamp.Ancestor && e.past != nil:
		found.ancestors = append(found.ancestors, e)
	case relation == stamp.Unseen, relation == stamp.Unplaced && !underRetiredKey(view, &e.manifest):
		found.reported = append(found.reported, e)
	}
	return nil
}

// confirm decides the relation of a doubtful ancestor; see stamp.Doubtful.
func confirm(d entity.BackupDifference) stamp.Relation {
	if d.LostKeys || d.LostChanges {
		return stamp.Unseen
	}
	return stamp.Ancestor
}

// underRetiredKey reports whether an operator has already given up a backup by retiring its master key.
func underRetiredKey(view usecase.View, m *backupfile.Manifest) bool {
	return len(m.LaterKCV) > 0 && slices.ContainsFunc(view.MasterKeys(), func(k *entity.MasterKey) bool {
		return k.RetiredAt != 0 && bytes.Equal(k.Check.Master, m.LaterKCV)
	})
}

func (p *Placer) versionOf(f storedFile) fileVersion {
	return fileVersion{
		name: f.Name, bytes: f.Bytes, modified: f.Modified.UnixNano(), generations: fmt.Sprint(p.Keys.Held()),
	}
}

// examine reads the manifest and the history of a backup, unless they are cached.
func (p *Placer) examine(ctx context.Context, f storedFile) (*examined, error) {
	version := p.versionOf(f)
	if e := p.cache[version]; e != nil {
		e.storedFile = f
		return e, nil
	}
	if p.stalled[f.storage.String()] {
		return &examined{storedFile: f}, nil
	}
	if err := p.Barrier(ctx); err != nil { // to a lagging node, a new backup would seem to have unseen writes
		return nil, err
	}
	keys, err := deriveBackupKeys(ctx, p.Keys)
	if err != nil {
		return nil, err
	}
	defer destroyAll(keys)
	e := &examined{storedFile: f}
	var past *stamp.Past
	if e.manifest, err = readManifest(ctx, f.storage, f.Name, keys); err == nil {
		past, err = readBody(ctx, f.storage, f.id, keys, p.ReadPast)
	}
	switch {
	case err == nil:
		past.Backup, e.past = f.id, past
	case ctx.Err() != nil || errors.Is(err, backupfile.ErrNotFound):
		return nil, err
	case errors.Is(err, backupfile.ErrNotResponding):
		p.stalled[f.storage.String()] = true
		return e, nil
	case fault.Of(StorageFault(err)) != fault.Conflict && !errors.Is(err, command.ErrMalformed):
		return e, nil // the next attempt may succeed
	}
	if p.cache == nil {
		p.cache = map[fileVersion]*examined{}
	}
	p.cache[version] = e
	return e, nil
}

// compare loads a whole backup to set e.difference, unless that is set.
func (p *Placer) compare(ctx context.Context, e *examined) error {
	if e.difference != nil {
		return nil
	}
	keys, err := deriveBackupKeys(ctx, p.Keys)
	if err != nil {
		return err
	}
	defer destroyAll(keys)
	difference, err := readBody(ctx, e.storage, e.id, keys, p.Compare)
	if err == nil {
		e.difference = &difference
	}
	return err
}

// retain drops all other files from the cache.
func (p *Placer) retain(files []storedFile) {
	kept := map[fileVersion]*examined{}
	for _, f := range files {
		if version := p.versionOf(f); p.cache[version] != nil {
			kept[version] = p.cache[version]
		}
	}
	p.cache = kept
}

// holds returns an entry for the newest reported backup of each history. Unreadable ones get the given reason.
func (f *placement) holds(unreadable entity.HoldReason) (list []entity.HeldBackup) {
	var tips []*examined
	for _, e := range f.reported {
		if !slices.ContainsFunc(tips, func(tip *examined) bool { return tip.includes(e) }) {
			tips = append(slices.DeleteFunc(tips, e.includes), e)
		}
	}
	for _, tip := range tips {
		h := entity.HeldBackup{ID: tip.id, Reason: entity.HoldUnseen}
		if tip.past == nil {
			h.Reason = unreadable
		}
		for _, e := range f.reported {
			if e != tip && tip.includes(e) {
				h.Includes = append(h.Includes, e.id)
			}
		}
		list = append(list, h)
	}
	return list
}

// Preview returns the findings that a target will raise after a recovery from the placer's state.
func (p *Placer) Preview(ctx context.Context, t BackupTarget) (list []nodes.Problem, _ error) {
	cluster := p.View().Cluster()
	files, err := filesIn(&t, listNow(ctx, &t), cluster)
	if err != nil {
		return nil, err
	}
	found, err := p.place(ctx, files, cmp.Or(cluster.BackupReview, &entity.BackupReview{}))
	if err != nil {
		return nil, err
	}
	for _, h := range found.holds(entity.HoldSuspect) {
		list = append(list, describeHold(h))
	}
	return list, nil
}

var errUnmounted = errors.New("the directory is empty and no longer a mount point")

// filesIn returns the backups in the listing of a target.
func filesIn(t *BackupTarget, l listing, cluster *entity.Cluster) (files []storedFile, _ error) {
	if l.onHost && len(l.items) == 0 && slices.Contains(cluster.MountedTargets, t.Name) {
		return nil, errUnmounted
	}
	for _, item := range l.items {
		files = append(files, storedFile{item, backupfile.IDOf(item.Name), t.Storage})
	}
	return files, l.err
}
