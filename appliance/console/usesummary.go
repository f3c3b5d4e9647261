package console

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/maypok86/otter/v2"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/memcache"
)

// A page has CPU time for one audit search, so the console caches the sum of the earlier ones. A group takes about 1 KiB.
const (
	maxSummaryGroups = 5000
	maxCachedGroups  = 50_000
	useSearchTTL     = 15 * time.Minute
)

// useSummary is the sum of consecutive parts of a search, starting with the newest. It is never modified.
type useSummary struct {
	wire.AuditResponse
	now time.Time // of the first part, which fixes the period
}

// useSearch is a user's latest search on one page, if it needs several parts.
type useSearch struct {
	// sums holds the summaries before and after the latest part, so that a reload counts nothing twice.
	sums [2]useSummary
}

func newUseSearches() (memcache.Cache[string, *useSearch], error) {
	return otter.New(&otter.Options[string, *useSearch]{
		MaximumWeight: maxCachedGroups, ExpiryCalculator: otter.ExpiryWriting[string, *useSearch](useSearchTTL),
		Weigher: func(_ string, s *useSearch) uint32 {
			const hoursWeight = 100
			return uint32(hoursWeight + len(s.sums[0].Groups) + len(s.sums[1].Groups)) // #nosec G115 -- see maxSummaryGroups
		},
	})
}

// summaryBefore returns the summary that ended at a cursor. Without one, it returns the start of a new search.
func (v *request) summaryBefore(cursor string) useSummary {
	search, ok := v.console.useSearches.GetIfPresent(v.user.User.ID + v.r.URL.Path)
	if ok && cursor != "" {
		for _, sum := range search.sums {
			if sum.Next == cursor {
				return sum
			}
		}
	}
	return useSummary{now: time.Now().UTC()}
}

func (v *request) keepSummaries(before, after useSummary) {
	if before.Next != "" || after.Next != "" {
		v.console.useSearches.Set(v.user.User.ID+v.r.URL.Path, &useSearch{sums: [2]useSummary{before, after}})
	}
}

// plus adds the next part. That alone decides which nodes are missing, because the cursor keeps their positions.
func (s *useSummary) plus(part wire.AuditResponse, groupBy string) useSummary {
	part.Groups = sumGroups(slices.Concat(s.Groups, part.Groups), groupBy)
	part.Hours = sumHours(slices.Concat(s.Hours, part.Hours))
	warnings := slices.Concat(s.Warnings, part.Warnings)
	if len(part.Groups) > maxSummaryGroups {
		part.Groups = slices.Clone(part.Groups[:maxSummaryGroups])
		warnings = append(warnings, fmt.Sprintf("only the %d most recent groups of requests are counted; "+
			"search the records instead", maxSummaryGroups))
	}
	slices.Sort(warnings)
	part.Warnings = slices.Compact(warnings)
	return useSummary{AuditResponse: part, now: s.now}
}

// sumGroups combines the groups of similar requests, most recent first.
func sumGroups(groups []wire.AuditGroup, groupBy string) (sums []wire.AuditGroup) {
	type similar struct {
		subject, action, resource, client string
		succeeded                         bool
	}
	at := func(g *wire.AuditGroup) time.Time {
		t, _ := time.Parse(time.RFC3339Nano, g.Last.Time) // the API sends only valid times
		return t
	}
	slices.SortStableFunc(groups, func(a, b wire.AuditGroup) int { return at(&b).Compare(at(&a)) })
	positions := map[similar]int{}
	for _, g := range groups {
		key := similar{subject: g.Last.Subject, action: g.Last.Action, succeeded: g.Succeeded}
		if groupBy == "resource" {
			key.resource, key.client = resourceOf(&g.Last), clientOf(&g.Last)
		}
		if i, ok := positions[key]; ok {
			sums[i].Count += g.Count
			continue
		}
		positions[key] = len(sums)
		g.Last.Changes = nil // large, and not shown
		sums = append(sums, g)
	}
	return sums
}

// sumHours combines the counts of each hour, oldest first.
func sumHours(hours []wire.AuditHour) (sums []wire.AuditHour) {
	counts := map[string]int{}
	for _, h := range hours {
		counts[h.Start] += h.Count
	}
	for _, start := range slices.Sorted(maps.Keys(counts)) {
		sums = append(sums, wire.AuditHour{Start: start, Count: counts[start]})
	}
	return sums
}
