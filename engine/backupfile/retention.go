package backupfile

import (
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/record/stamp"
)

// Retention is a backup retention policy. Newest is the number of most recent backups to keep. In addition, Daily,
// Weekly and Monthly keep the latest backup from each of that many recent days, ISO 8601 weeks and months. Periods are
// in UTC, and those without a backup do not count. The zero value keeps everything.
type Retention struct {
	Newest  int
	Daily   int
	Weekly  int
	Monthly int
	// Interval, if set, is the time between scheduled backups. Additional backups then displace none that is younger than
	// Newest intervals, nor the latest one from each of Newest intervals.
	Interval time.Duration
}

// Stored describes a backup in a target. Manifest is nil if the manifest could not be read. Valid means that the
// manifest was authenticated and that the backup's last restore rehearsal, if any, succeeded.
type Stored struct {
	Name     string
	Manifest *Manifest
	Valid    bool
	// Relation places the backup in the history of the cluster that prunes.
	Relation stamp.Relation
	// Settled means that the backup had unseen writes, and an operator has restored or dismissed it.
	Settled bool
}

// date returns the time from which retention counts the backup's age.
func (s Stored) date() time.Time {
	if s.Manifest.ReferenceTime.After(s.Manifest.CreatedAt) {
		return s.Manifest.ReferenceTime
	}
	return s.Manifest.CreatedAt
}

// Prune returns the names of the backups that may be deleted, oldest first. It considers only valid backups that the
// given cluster created and that are ancestors or settled, because any other may be the only copy of its data.
// Regardless of the policy, it keeps the latest ancestor by timestamp and the latest by Raft position. The two differ
// if a clock was wrong. A settled backup expires by its timestamp, and never displaces another.
//
// Automatic backups outside the schedule (Manifest.Triggered) and backups dated in the future are counted separately,
// so they never cause a regular backup to be deleted. Up to keep.Newest triggered backups are kept. A triggered backup
// expires once keep.Newest regular backups are newer than it.
func Prune(cluster string, list []Stored, keep Retention, now time.Time) []string {
	if keep == (Retention{}) {
		return nil
	}
	good := slices.DeleteFunc(slices.Clone(list), func(s Stored) bool {
		m := s.Manifest
		return !s.Valid || m == nil || !m.Authentic || m.Cluster != cluster || IDOf(s.Name) != m.ID ||
			s.Relation != stamp.Ancestor && !s.Settled
	})
	slices.SortFunc(good, func(a, b Stored) int { return Compare(b.Manifest, a.Manifest) })
	own := slices.DeleteFunc(slices.Clone(good), func(s Stored) bool { return s.Settled })
	kept := retained(own, keep, now)
	byAge := retained(byTime(good), keep, now)
	var expired []string
	for _, s := range slices.Backward(good) {
		if !kept[s.Name] && (!s.Settled || !byAge[s.Name]) {
			expired = append(expired, s.Name)
		}
	}
	return expired
}

// retained returns the names of the backups that the policy keeps.
func retained(latestFirst []Stored, keep Retention, now time.Time) map[string]bool {
	var past, future []Stored
	for _, s := range latestFirst {
		if FutureDated(s.date(), now) {
			future = append(future, s)
		} else {
			past = append(past, s)
		}
	}
	kept := map[string]bool{}
	keepLatest(kept, latestFirst, keep.Newest)
	keepLatest(kept, past, keep.Newest)
	keepLatest(kept, byTime(past), keep.Newest) // after a disk rollback, newer backups can have lower Raft indexes
	keepIntervals(kept, past, keep, now)
	keepByDate(kept, past, keep)
	for _, group := range backdated(kept, past) {
		keepPeriods(kept, group, keep)
	}
	keepByDate(kept, future, keep) // these dates may be right and this node's clock wrong
	return kept
}

// backdated returns the backups that follow a kept backup in the Raft log but have an earlier date, grouped by the name
// of that backup. Their real age is unknown, but less than its age, so they are counted separately until it expires.
func backdated(kept map[string]bool, latestFirst []Stored) map[string][]Stored {
	groups := map[string][]Stored{}
	var reached time.Time
	var predecessor string
	for _, s := range slices.Backward(latestFirst) {
		switch at := s.date(); {
		case FutureDated(reached, at):
			groups[predecessor] = append(groups[predecessor], s)
		case kept[s.Name]:
			reached = at
			predecessor = s.Name
		}
	}

	for _, group := range groups {
		slices.Reverse(group) // latest first, which breaks ties between equal dates
	}
	return groups
}

func byTime(list []Stored) []Stored {
	return slices.SortedStableFunc(slices.Values(list), func(a, b Stored) int {
		return b.date().Compare(a.date())
	})
}

// keepLatest marks the n latest regular backups as kept. It also marks up to n triggered backups (Manifest.Triggered),
// provided they are newer than the oldest of those n regular backups.
func keepLatest(kept map[string]bool, latestFirst []Stored, n int) {
	n = max(n, 1)
	seen := map[bool]int{} // backups counted so far, keyed by Manifest.Triggered
	for _, s := range latestFirst {
		if seen[false] < n && seen[s.Manifest.Triggered] < n {
			kept[s.Name] = true
		}
		seen[s.Manifest.Triggered]++
	}
}

// keepIntervals applies Retention.Interval to the regular backups.
func keepIntervals(kept map[string]bool, list []Stored, keep Retention, now time.Time) {
	if keep.Interval <= 0 {
		return
	}

	list = slices.DeleteFunc(byTime(list), func(s Stored) bool { return s.Manifest.Triggered })
	keepNewestOf(kept, list, keep.Newest, periodKey(func(t time.Time) string { return t.Truncate(keep.Interval).String() }))

	for _, s := range list {
		if int(now.Sub(s.date())/keep.Interval) < keep.Newest {
			kept[s.Name] = true
		}
	}
}

// keepByDate is like keepPeriods, but always keeps the regular backup with the latest date.
func keepByDate(kept map[string]bool, list []Stored, keep Retention) {
	keep.Daily = max(keep.Daily, 1)
	keepPeriods(kept, list, keep)
}

// keepPeriods applies the daily, weekly and monthly rules to the regular backups.
func keepPeriods(kept map[string]bool, list []Stored, keep Retention) {
	list = slices.DeleteFunc(byTime(list), func(s Stored) bool { return s.Manifest.Triggered })
	keepNewestOf(kept, list, keep.Daily, periodKey(func(t time.Time) string { return t.Format(time.DateOnly) }))
	keepNewestOf(kept, list, keep.Weekly, periodKey(func(t time.Time) string {
		year, week := t.ISOWeek()
		return fmt.Sprint(year, "-", week)
	}))
	keepNewestOf(kept, list, keep.Monthly, periodKey(func(t time.Time) string { return t.Format("2006-01") }))
}

func periodKey(period func(time.Time) string) func(Stored) string {
	return func(s Stored) string { return period(s.date()) }
}

// keepNewestOf keeps the newest backup from each of the n most recent periods.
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
