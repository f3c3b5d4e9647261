package backupfile

import (
	"errors"
	"slices"
	"testing"
	"time"
)

const day = 24 * time.Hour

func TestLatest(t *testing.T) {
	of := func(cluster string, days time.Duration, term, index uint64, from ...*Manifest) *Manifest {
		m := stored(today.Add(days*day), index).Manifest
		m.Cluster, m.Term = cluster, term
		for _, ancestor := range from {
			m.RestoredFrom = append(m.RestoredFrom, ancestor.ID)
		}
		return m
	}
	old, last, future := of("a", -9, 1, 100), of("a", -5, 1, 200), of("a", 30, 1, 300)
	forced := of("a", -1, 1, 150)
	forced.TimesForced = 1
	for name, list := range map[string][]*Manifest{ // the first is the latest
		"after force-new":                 {forced, last},
		"clock was ahead":                 {of("a", -1, 1, 301), future, old},
		"clock was behind":                {of("a", -900, 1, 201), last},
		"term before index":               {of("a", -6, 2, 150), last},
		"after a site restore":            {of("b", -1, 1, 5), last, old},
		"restored from a future backup":   {of("b", -1, 1, 5, future), future, old},
		"restored site with a slow clock": {of("b", -900, 1, 5, last), last},
		"long after a drill":              {last, old, of("b", -8, 1, 5, old)},
	} {
		if got, err := Latest(list, today); got != list[0] || err != nil {
			t.Errorf("%s: got %+v, %v, want the first backup in the list", name, got, err)
		}
	}
	for name, list := range map[string][]*Manifest{
		"future backup of another cluster": {of("b", -1, 1, 5), future},
		"drill alongside production":       {old, last, of("b", -8, 1, 5, old), of("b", -4, 1, 6, old)},
		"drill from an older backup":       {old, last, of("b", -4, 1, 5, old)},
	} {
		if got, err := Latest(list, today); !errors.Is(err, ErrAmbiguous) {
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
