package backup

import (
	"fmt"
	"slices"
	"time"
)

// Retention says which backups are kept: the newest ones, and the newest one of each of so many days, weeks (ISO 8601) and
// months in UTC that have one. All zero keeps everything.
type Retention struct {
	Newest  int
	Daily   int
	Weekly  int
	Monthly int
}

// Stored is a backup in a target, by its name and what could be learned of it. Manifest is nil when it could not be read.
// Good means that it was proved under the key and that no rehearsal of it failed.
type Stored struct {
	Name     string
	Manifest *Manifest
	Valid    bool
}

// Prune returns the names of the backups that may be deleted, oldest first. It counts, and names, only good ones of this
// cluster: one that cannot be read, or is of another cluster, may be all that somebody has. The newest good one is kept
// whatever the retention says, by time and by place in the log, which differ when a clock was wrong.
//
// Triggered backups and backups dated after now are counted separately, so they never evict the others. Up to Newest
// triggered backups are kept, each until Newest regular backups have followed it.
func Prune(cluster string, list []Stored, keep Retention, now time.Time) []string {
	if keep == (Retention{}) {
		return nil
	}
	good := slices.DeleteFunc(slices.Clone(list), func(s Stored) bool {
		m := s.Manifest
		return !s.Valid || m == nil || !m.Authentic || m.Cluster != cluster || IDOf(s.Name) != m.ID
	})
	slices.SortFunc(good, func(a, b Stored) int { return Compare(b.Manifest, a.Manifest) })
	var past, future []Stored
	for _, s := range good {
		if FutureDated(s.Manifest.CreatedAt, now) {
			future = append(future, s)
		} else {
			past = append(past, s)
		}
	}
	kept := map[string]bool{}
	keepLatest(kept, good, keep.Newest)
	keepLatest(kept, past, keep.Newest)
	keepLatest(kept, byTime(past), keep.Newest) // after a disk was rolled back, later backups have lower indexes
	keepByDate(kept, past, keep)
	keepByDate(kept, future, keep) // it may be the present clock that is wrong
	var expired []string
	for _, s := range slices.Backward(good) {
		if !kept[s.Name] {
			expired = append(expired, s.Name)
		}
	}
	return expired
}

func byTime(list []Stored) []Stored {
	return slices.SortedStableFunc(slices.Values(list), func(a, b Stored) int {
		return b.Manifest.CreatedAt.Compare(a.Manifest.CreatedAt)
	})
}

// keepLatest keeps the first n regular backups, and the first n triggered ones among them.
func keepLatest(kept map[string]bool, latestFirst []Stored, n int) {
	n = max(n, 1)
	seen := map[bool]int{} // by Manifest.Triggered
	for _, s := range latestFirst {
		if seen[false] < n && seen[s.Manifest.Triggered] < n {
			kept[s.Name] = true
		}
		seen[s.Manifest.Triggered]++
	}
}

// keepByDate applies the daily, weekly and monthly rules to the regular backups.
func keepByDate(kept map[string]bool, list []Stored, keep Retention) {
	list = slices.DeleteFunc(byTime(list), func(s Stored) bool { return s.Manifest.Triggered })
	keepNewestOf(kept, list, max(keep.Daily, 1), periodKey(func(t time.Time) string { return t.Format(time.DateOnly) }))
	keepNewestOf(kept, list, keep.Weekly, periodKey(func(t time.Time) string {
		year, week := t.ISOWeek()
		return fmt.Sprint(year, "-", week)
	}))
	keepNewestOf(kept, list, keep.Monthly, periodKey(func(t time.Time) string { return t.Format("2006-01") }))
}

func periodKey(period func(time.Time) string) func(Stored) string {
	return func(s Stored) string { return period(s.Manifest.CreatedAt) }
}

// keepNewestOf keeps the first, which is the newest, of each of the first n periods.
func keepNewestOf(kept map[string]bool, newestFirst []Stored, n int, period func(Stored) string) {
	seen := map[string]bool{}
	for _, s := range newestFirst {
		p := period(s)
		if seen[p] {
			continue
		}
		if len(seen) >= n {
			return
		}
		seen[p], kept[s.Name] = true, true
	}
}
