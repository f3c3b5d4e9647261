package backupfile

import (
	"errors"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/record/stamp"
)

const day = 24 * time.Hour

func TestLatest(t *testing.T) {
	pasts := map[*Manifest]*stamp.Past{}
	of := func(cluster string, days time.Duration, history, count uint64, from ...*Manifest) *Manifest {
		m := stored(today.Add(days*day), count).Manifest
		m.Cluster, m.TimesForced = cluster, uint32(history)
		now := stamp.Stamp{History: history, Count: count}
		p := &stamp.Past{Backup: m.ID, Cluster: cluster, Log: now, Now: now, Seen: stamp.Vector{now}, CountsDeletions: true}
		for _, parent := range from {
			p.Seen = p.Seen.With(pasts[parent].Seen...)
			if parent.Cluster == cluster {
				p.Created = append(p.Created, parent.ID)
			}
		}
		pasts[m] = p
		return m
	}
	pastOf := func(m *Manifest) *stamp.Past { return pasts[m] }
	old, last, future := of("a", -9, 1, 100), of("a", -5, 1, 200), of("a", 30, 1, 300)
	drill, dismissed, unreadable := of("a", -8, 2, 5, old), of("a", -4, 1, 201), of("a", -3, 1, 202)
	pasts[dismissed].Settled = []string{drill.ID}
	delete(pasts, unreadable)
	version5 := func(m *Manifest) *Manifest {
		pasts[m].CountsDeletions = false
		return m
	}
	deleting, standby := version5(of("a", -7, 1, 100, old)), version5(of("a", -6, 2, 5, old))
	rebuilt, fork4 := of("b", -4, 2, 5, old), of("a", -1, 3, 5) // the fork's stamps do not name its origin
	for name, list := range map[string][]*Manifest{             // the first is the latest
		"after force-new":                 {of("a", -1, 2, 150, last), last},
		"clock was ahead":                 {of("a", -1, 1, 301, future), future, old},
		"clock was behind":                {of("a", -900, 1, 201, last), last},
		"a later, unrelated cluster":      {of("b", -1, 2, 5), last, old},
		"restored from a future backup":   {of("b", -1, 2, 5, future), future, old},
		"restored site with a slow clock": {of("b", -900, 2, 5, last), last},
		"after a dismissed drill":         {dismissed, drill, old},
		"after restoring the lost writes": {of("b", -1, 3, 5, last, drill), drill, last, old},
		"the latest is unreadable":        {unreadable, last},
		"an older one is unreadable":      {of("a", -1, 1, 203), unreadable},
	} {
		if got, err := Latest(list, pastOf, today); got != list[0] || err != nil {
			t.Errorf("%s: got %+v, %v, want the first backup in the list", name, got, err)
		}
	}
	for name, list := range map[string][]*Manifest{
		"future backup of another cluster": {of("b", -1, 2, 5), future},
		"unrelated clusters side by side":  {old, last, of("b", -8, 2, 5), of("b", -4, 2, 6)},
		"drill from an older backup":       {old, last, of("b", -4, 2, 5, old)},
		"production continued":             {old, drill, last},
		"lost deletions at version 5":      {old, deleting, standby},
		"a fork with only deletions":       {old, last, version5(of("a", -8, 4, 0, old))},
		"an old fork and a rebuilt site":   {old, rebuilt, fork4},
		"disk rollback":                    {old, last, of("a", -1, 1, 150, old)},
	} {
		if got, err := Latest(list, pastOf, today); !errors.Is(err, ErrAmbiguous) {
			t.Errorf("%s: got %+v, %v, want ErrAmbiguous", name, got, err)
		}
	}
}

func TestFutureBackupsEvictNothing(t *testing.T) {
	list := []Stored{
		stored(today.Add(-2*day), 1), stored(today.Add(30*day), 2), stored(today.Add(31*day), 3),
		stored(today.Add(-day), 4), stored(today, 5),
	}
	if expired := Prune(cluster, list, Retention{Newest: 2, Daily: 3}, today); len(expired) != 0 {
		t.Errorf("deletes %v", expired)
	}
	if expired := Prune(cluster, list, Retention{Newest: 2}, today); !slices.Equal(expired, []string{list[0].Name, list[1].Name}) {
		t.Errorf("deletes %v", expired)
	}
}

func TestTriggeredBackupsAreRetainedSeparately(t *testing.T) {
	for kinds, want := range map[string]string{ // oldest first: r is regular, t is triggered
		"rrtttt": "rr--tt",
		"trtr":   "-rtr",
		"ttrr":   "--rr",
	} {
		var list []Stored
		for i, kind := range kinds {
			s := stored(today.Add(time.Duration(i-9)*time.Hour), uint64(i))
			s.Manifest.Triggered = kind == 't'
			list = append(list, s)
		}
		expired, got := Prune(cluster, list, Retention{Newest: 2}, today), []byte(kinds)
		for i, s := range list {
			if slices.Contains(expired, s.Name) {
				got[i] = '-'
			}
		}
		if string(got) != want {
			t.Errorf("%s: kept %s, want %s", kinds, got, want)
		}
	}
}

func TestPruneKeepsBackupsAfterARollback(t *testing.T) {
	list := []Stored{stored(today.Add(-3*day), 90), stored(today.Add(-2*day), 91), stored(today.Add(-day), 5), stored(today, 6)}
	list[3].Manifest.Triggered = true
	if expired := Prune(cluster, list, Retention{Newest: 2}, today); len(expired) != 0 {
		t.Errorf("deletes %v", expired)
	}
}
