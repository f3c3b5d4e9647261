package backupfile

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cryptoserve/engine/record/stamp"
)

func stored(at time.Time, n uint64) Stored {
	var random [8]byte
	binary.BigEndian.PutUint64(random[:], n)
	m := testManifest()
	m.ID, m.CreatedAt, m.Index, m.Authentic = NewID(at, random), at, n, true
	return Stored{Name: FileName(m.ID), Manifest: &m, Valid: true, Relation: stamp.Ancestor}
}

const cluster = "cluster_0123456789abcdef"

var today = at("2027-01-01 00:00")

func at(text string) time.Time {
	t, err := time.Parse("2006-01-02 15:04", text)
	if err != nil {
		panic(err)
	}
	return t
}

func TestPrune(t *testing.T) {
	for name, c := range map[string]struct {
		keep    Retention
		times   []string // oldest first
		expired []int
	}{
		"nothing set keeps all": {Retention{}, []string{"2026-01-01 00:00", "2026-01-02 00:00"}, nil},
		"nothing there":         {Retention{Newest: 1}, nil, nil},
		"the newest two": {
			Retention{Newest: 2}, []string{"2026-01-01 00:00", "2026-01-02 00:00", "2026-01-02 00:00", "2026-01-02 01:00"},
			[]int{0, 1},
		},
		"two days": {
			Retention{Daily: 2}, []string{"2026-01-01 10:00", "2026-01-02 08:00", "2026-01-02 09:00", "2026-01-05 00:00", "2026-01-05 23:59"},
			[]int{0, 1, 3},
		},
		"weeks are ISO weeks": {
			Retention{Weekly: 2}, []string{"2025-12-28 12:00", "2025-12-29 12:00", "2026-01-04 12:00", "2026-01-05 12:00"},
			[]int{0, 1},
		},
		"months": {
			Retention{Monthly: 2}, []string{"2025-12-31 23:59", "2026-01-01 00:00", "2026-01-31 00:00", "2026-02-01 00:00"},
			[]int{0, 1},
		},
		"together": {Retention{Newest: 1, Daily: 2, Monthly: 3}, []string{
			"2025-10-01 00:00", "2025-11-02 00:00", "2025-11-30 00:00",
			"2025-12-24 00:00", "2026-01-02 00:00", "2026-01-03 00:00", "2026-01-03 01:00",
		}, []int{0, 1, 5}},
		"a negative number keeps none but the newest": {Retention{Newest: -1}, []string{"2026-01-01 00:00", "2026-01-02 00:00"}, []int{0}},
	} {
		t.Run(name, func(t *testing.T) {
			var list []Stored
			for i, text := range c.times {
				list = append(list, stored(at(text), uint64(i)))
			}
			var want []string
			for _, i := range c.expired {
				want = append(want, list[i].Name)
			}
			slices.Reverse(list) // the order of the list means nothing
			if got := Prune(cluster, list, c.keep, today); !slices.Equal(got, want) {
				t.Errorf("deletes %v, not %v", got, want)
			}
		})
	}
}

func TestPruneLeavesWhatItDoesNotKnow(t *testing.T) {
	base := at("2026-01-01 00:00")
	bad, unread, foreign, claimed, renamed := stored(base, 1), stored(base, 2), stored(base, 3), stored(base, 4), stored(base, 5)
	bad.Valid = false
	unread.Manifest = nil
	foreign.Manifest.Cluster = "cluster_of_others"
	claimed.Manifest.Authentic = false
	renamed.Name = FileName(NewID(base, [8]byte{77}))
	old, newest := stored(base.Add(time.Hour), 6), stored(base.Add(2*time.Hour), 7)
	list := []Stored{bad, unread, foreign, claimed, renamed, old, newest}
	if got := Prune(cluster, list, Retention{Newest: 1}, today); !slices.Equal(got, []string{old.Name}) {
		t.Fatalf("deletes %v", got)
	}
	// Newer ones that are no good do not push out the last good one.
	bad.Manifest.CreatedAt = base.Add(9 * time.Hour)
	if got := Prune(cluster, []Stored{old, bad, unread}, Retention{Newest: 1}, today); len(got) != 0 {
		t.Fatalf("deletes %v", got)
	}
	// A clock that was wrong: what is furthest in the log is kept as well.
	wrong := stored(base.Add(-time.Hour), 99)
	for _, keep := range []Retention{{Newest: 1}, {Newest: -1}} {
		if got := Prune(cluster, []Stored{old, wrong, newest}, keep, today); !slices.Equal(got, []string{old.Name}) {
			t.Fatalf("%+v deletes %v", keep, got)
		}
	}
}

// TestPruneProperties: the newest good one stays, nothing is named that is not in the list, and doing it again deletes nothing.
func TestPruneProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 40).Draw(t, "n")
		list := make([]Stored, n)
		for i := range list {
			hours := rapid.IntRange(0, 4000).Draw(t, "hours")
			list[i] = stored(at("2026-01-01 00:00").Add(time.Duration(hours)*time.Hour), uint64(i))
			list[i].Valid = rapid.Bool().Draw(t, "good")
		}
		keep := Retention{
			Newest: rapid.IntRange(-1, 5).Draw(t, "newest"), Daily: rapid.IntRange(0, 5).Draw(t, "daily"),
			Weekly: rapid.IntRange(0, 5).Draw(t, "weekly"), Monthly: rapid.IntRange(0, 5).Draw(t, "monthly"),
		}
		expired := Prune(cluster, list, keep, today)
		var newest *Stored
		var rest []Stored
		good := 0
		for i, s := range list {
			if s.Valid && (newest == nil || s.Manifest.CreatedAt.After(newest.Manifest.CreatedAt)) {
				newest = &list[i]
			}
			if s.Valid {
				good++
			}
			if slices.Contains(expired, s.Name) {
				if !s.Valid {
					t.Fatal("one that is no good is deleted")
				}
				continue
			}
			rest = append(rest, s)
		}
		if len(rest)+len(expired) != n {
			t.Fatal("a name that is not in the list")
		}
		if newest != nil && !slices.ContainsFunc(rest, func(s Stored) bool {
			return s.Valid && s.Manifest.CreatedAt.Equal(newest.Manifest.CreatedAt)
		}) {
			t.Fatal("the newest good one is deleted")
		}
		if good-len(expired) < min(good, keep.Newest) {
			t.Fatalf("%d good ones are left", good-len(expired))
		}
		if again := Prune(cluster, rest, keep, today); len(again) != 0 {
			t.Fatalf("the second time deletes %v", again)
		}
	})
}

func TestPruneFollowsHistory(t *testing.T) {
	old, other, last := stored(today.Add(-3*day), 1), stored(today.Add(-2*day), 9), stored(today.Add(-day), 2)
	other.Manifest.TimesForced = 1
	check := func(want ...string) {
		t.Helper()
		if got := Prune(cluster, []Stored{old, other, last}, Retention{Newest: 1}, today); !slices.Equal(got, want) {
			t.Errorf("with %+v: deletes %v, want %v", other, got, want)
		}
	}
	for _, other.Relation = range []stamp.Relation{stamp.Unplaced, stamp.Unrelated, stamp.Unseen} {
		check(old.Name)
	}
	other.Settled = true
	check(old.Name, other.Name)
	other.Manifest.CreatedAt = today // it must not displace the last ancestor
	check(old.Name)
}

func TestBackdatedBackupsAreNotPrunedEarly(t *testing.T) {
	var list []Stored
	for i, age := range []time.Duration{8, 7, 6, 5005, 5004, 3, 2, 1, 0} {
		list = append(list, stored(today.Add(-age*day), uint64(i)))
	}

	keep := Retention{Newest: 1, Daily: 3}
	if got := Prune(cluster, list[:6], keep, today); !slices.Equal(got, []string{list[0].Name}) {
		t.Errorf("on the day of the correction: deletes %v, want only the first backup", got)
	}
	if got := Prune(cluster, list, keep, today); len(got) != 6 {
		t.Errorf("three days later: deletes %v, want all but three", got)
	}
}

// setBack returns the backup as another node reads it if the writer's system clock was behind by lag.
func setBack(t *testing.T, s Stored, lag time.Duration) Stored {
	t.Helper()
	written := *s.Manifest
	written.Format = Format
	written.KeyCheck = make(Hex, checkBytes)
	written.ReferenceTime = written.CreatedAt
	written.CreatedAt = written.CreatedAt.Add(-lag)
	head, err := written.encode()
	if err != nil {
		t.Fatal(err)
	}

	read, err := ReadManifest(bytes.NewReader(head))
	if err != nil {
		t.Fatal(err)
	}
	read.Authentic = true
	s.Manifest = &read
	return s
}

func TestSlowClockDoesNotChangeRetention(t *testing.T) {
	const days, firstSlow, lastSlow = 60, 20, 58
	for _, lag := range []time.Duration{2 * day, 10 * day, 5000 * day} {
		var correct []Stored
		for n := range uint64(days) {
			age := time.Duration(days-1-n) * day
			correct = append(correct, stored(today.Add(-age), n+1))
		}
		slow := slices.Clone(correct)
		for i := firstSlow; i <= lastSlow; i++ {
			slow[i] = setBack(t, slow[i], lag)
		}

		for _, keep := range []Retention{{Daily: 45}, {Weekly: 4}, {Newest: 2, Monthly: 3}} {
			want := Prune(cluster, correct, keep, today)
			if got := Prune(cluster, slow, keep, today); !slices.Equal(got, want) {
				t.Errorf("%v behind, %+v: deletes %v, want %v", lag, keep, got, want)
			}
		}
	}
}
