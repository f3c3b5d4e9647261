package backupfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// clockTolerance is how far ahead of the local clock a timestamp may be before it counts as wrong.
const clockTolerance = 5 * time.Minute

// FutureDated reports whether a timestamp is too far ahead of now to be explained by ordinary clock skew.
func FutureDated(t, now time.Time) bool { return t.Sub(now) > clockTolerance }

// Compare orders two backups of one cluster, oldest first, by Raft term and index. Clocks can be wrong, so timestamps
// only break ties between backups of the same state. When an operator forces a new cluster after quorum loss, the Raft
// log may resume from an earlier position. Compare therefore looks at Manifest.TimesForced first, so that backups taken
// after such an event always sort after those taken before it.
func Compare(a, b *Manifest) int {
	return cmp.Or(cmp.Compare(a.TimesForced, b.TimesForced), cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index),
		a.CreatedAt.Compare(b.CreatedAt), strings.Compare(a.ID, b.ID))
}

// ErrAmbiguous means that backups of several clusters could each be the latest.
var ErrAmbiguous = errors.New("the latest backup cannot be determined")

// clusterRange is the oldest and the latest backup of one cluster.
type clusterRange struct{ first, last *Manifest }

// Latest returns the most recent backup in list, or nil if list is empty. A cluster that is rebuilt from a backup
// starts a new Raft log, so backups of different clusters are ordered by Manifest.RestoredFrom and then by timestamp.
// Latest returns ErrAmbiguous if that order is unreliable for one of these reasons:
//
//   - A timestamp is in the future.
//   - The newer cluster ran alongside the older one, as in a recovery drill.
//   - The older cluster created more backups after the one from which the newer cluster was restored.
func Latest(list []*Manifest, now time.Time) (*Manifest, error) {
	var spans []clusterRange
	var superseded []string
	for _, m := range slices.SortedFunc(slices.Values(list), Compare) {
		if i := slices.IndexFunc(spans, func(s clusterRange) bool { return s.last.Cluster == m.Cluster }); i >= 0 {
			spans[i].last = m
		} else {
			spans = append(spans, clusterRange{m, m})
			superseded = append(superseded, m.RestoredFrom...)
		}
	}
	spans = slices.DeleteFunc(spans, func(s clusterRange) bool { return slices.Contains(superseded, s.last.ID) })
	if len(spans) == 0 {
		return nil, nil //nolint:nilnil // no backups
	}
	slices.SortFunc(spans, func(a, b clusterRange) int { return b.last.CreatedAt.Compare(a.last.CreatedAt) })
	top := spans[0]
	for _, other := range spans[1:] {
		began := top.first.CreatedAt
		alongside := began.After(other.first.CreatedAt) && began.Before(other.last.CreatedAt)
		forked := slices.ContainsFunc(list, func(m *Manifest) bool {
			return m.Cluster == other.last.Cluster && slices.Contains(top.last.RestoredFrom, m.ID)
		})
		if FutureDated(top.last.CreatedAt, now) || alongside || forked {
			return nil, fmt.Errorf("%w: the candidates are %s from cluster %s and %s from cluster %s; specify the "+
				"backup to restore",
				ErrAmbiguous, top.last.ID, top.last.Cluster, other.last.ID, other.last.Cluster)
		}
	}
	return top.last, nil
}
