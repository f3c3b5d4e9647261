package backupfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/record/stamp"
)

// clockTolerance is how far ahead of the local clock a timestamp may be before it counts as wrong.
const clockTolerance = 5 * time.Minute

// FutureDated reports whether a timestamp is too far ahead of now to be explained by ordinary clock skew.
func FutureDated(t, now time.Time) bool { return t.Sub(now) > clockTolerance }

// Compare orders two backups of one cluster, oldest first, by their position in the Raft log, which may resume from an
// earlier index when a new cluster is forced. Clocks can be wrong, so timestamps only break ties. The order is
// meaningful only if one backup is an ancestor of the other; see stamp.Place.
func Compare(a, b *Manifest) int {
	return cmp.Or(cmp.Compare(a.TimesForced, b.TimesForced), cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index),
		a.CreatedAt.Compare(b.CreatedAt), strings.Compare(a.ID, b.ID))
}

// ErrAmbiguous means that backups of several histories could each be the latest.
var ErrAmbiguous = errors.New("the latest backup cannot be determined")

// tip is a backup that is no other backup's ancestor.
type tip struct {
	*Manifest
	past *stamp.Past
}

// includes reports whether the other backup is an ancestor of t. Of the doubtful ones, a newer backup may follow a disk
// rollback, and one of another history may have deletions that were not counted.
func (t tip) includes(other tip) bool {
	if stamp.Place(t.past, other.past) != stamp.Ancestor {
		return false
	}
	forked := !other.past.Now.IsZero() && other.past.Origin() != t.past.Origin()
	suspect := forked || other.CreatedAt.After(t.CreatedAt)
	return !suspect || !stamp.Doubtful(t.past, other.past)
}

func (t tip) relatedTo(other tip) bool { return stamp.Place(t.past, other.past) != stamp.Unrelated }

// Latest returns the backup from which to rebuild a site, or nil if list is empty. It calls pastOf for the backups that
// it needs to read; nil means that the backup is unreadable. Such a backup is returned if it claims to be the latest,
// so that the restore reports its problem.
//
// Latest returns ErrAmbiguous if two backups have a common past and each has writes that the other has neither seen
// nor dismissed. Unrelated clusters are ordered by time, unless they ran side by side or a clock was wrong.
func Latest(list []*Manifest, pastOf func(*Manifest) *stamp.Past, now time.Time) (*Manifest, error) {
	tips, read, unreadable := findTips(list, pastOf)
	var latest *Manifest
	if len(tips) > 0 {
		latest = tips[0].Manifest
	}
	for _, other := range tips[min(1, len(tips)):] {
		began := firstOf(list, latest.Cluster)
		alongside := began.After(firstOf(list, other.Cluster)) && began.Before(other.CreatedAt)
		links := func(t tip) bool { return tips[0].relatedTo(t) && other.relatedTo(t) }
		switch {
		case slices.ContainsFunc(read, links): // a fork from before protocol version 5 does not record its origin
			return nil, ambiguous(latest, other.Manifest,
				"specify the backup of the site that served clients last, and restore the other in place afterward")
		case alongside || FutureDated(latest.CreatedAt, now):
			return nil, ambiguous(latest, other.Manifest, "specify the backup to restore")
		}
	}
	for _, m := range unreadable {
		if latest == nil || m.CreatedAt.After(latest.CreatedAt) ||
			m.Cluster == latest.Cluster && Compare(m, latest) > 0 {
			return m, nil
		}
	}
	return latest, nil
}

func ambiguous(a, b *Manifest, fix string) error {
	origin := func(m *Manifest) string { return fmt.Sprintf("%s (node %s of cluster %s)", m.ID, m.Node, m.Cluster) }
	return fmt.Errorf("%w: the candidates are %s and %s, and each may have writes that the other lacks; %s",
		ErrAmbiguous, origin(a), origin(b), fix)
}

// findTips returns the last backup of each live history, newest first, and the backups that it has and has not read.
func findTips(list []*Manifest, pastOf func(*Manifest) *stamp.Past) (tips, read []tip, unreadable []*Manifest) {
	descendantsFirst := func(a, b *Manifest) int {
		return cmp.Or(cmp.Compare(len(b.RestoredFrom), len(a.RestoredFrom)), Compare(b, a))
	}
	for _, m := range slices.SortedFunc(slices.Values(list), descendantsFirst) {
		knows := func(t tip) bool { return t.ID == m.ID || slices.Contains(t.past.Created, m.ID) }
		if slices.ContainsFunc(read, knows) { // an ancestor remembers backups that the tip has forgotten
			continue
		}
		next := tip{m, pastOf(m)}
		if next.past == nil {
			unreadable = append(unreadable, m)
			continue
		}
		if !slices.ContainsFunc(read, func(t tip) bool { return t.includes(next) }) {
			tips = append(slices.DeleteFunc(tips, next.includes), next)
		}
		read = append(read, next)
	}
	settled := func(m *Manifest) bool {
		return slices.ContainsFunc(tips, func(t tip) bool {
			return t.past.Recorded(m.ID) || slices.Contains(t.past.Settled, m.ID)
		})
	}
	unreadable = slices.DeleteFunc(unreadable, settled)
	if live := slices.DeleteFunc(slices.Clone(tips), func(t tip) bool { return settled(t.Manifest) }); len(live) > 0 {
		tips = live
	}
	slices.SortStableFunc(tips, func(a, b tip) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return tips, read, unreadable
}

// firstOf returns the time of a cluster's first backup, of which the list must have one.
func firstOf(list []*Manifest, cluster string) time.Time {
	own := slices.DeleteFunc(slices.Clone(list), func(m *Manifest) bool { return m.Cluster != cluster })
	return slices.MinFunc(own, Compare).CreatedAt
}
