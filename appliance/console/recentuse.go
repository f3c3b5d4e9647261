package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// Limits of the audit search on an object's page.
const (
	recentUsePeriod  = 30 * 24 * time.Hour
	recentUseGroups  = 1000
	recentUseTimeout = 2 * time.Second // an unreachable node would otherwise delay the page for the whole search timeout
)

// recentUse holds the summary of an object's use, or of a user's changes.
type recentUse struct {
	useSummary
	filter    auditFilter
	searched  bool // false if the user may not search, or the search failed
	restarted bool // the earlier parts of a continued search were no longer cached
}

// loadRecentUse never fails, because operators need an object's page even if the audit logs are busy.
func (v *request) loadRecentUse(p *profile) *recentUse {
	u := &recentUse{filter: p.records.with("category", "use")}
	if p.query.CreatedBy != "" { // users cannot use keys
		u.filter = p.records.with("category", changesCategory)
	}
	if !v.can(rbac.SearchAudit) {
		return u
	}
	cursor := v.query("use_after")
	before := v.summaryBefore(cursor)
	u.restarted = before.Next != cursor
	q := u.filter.query(before.now)
	q.From, q.Limit, q.After = before.now.Add(-recentUsePeriod).Format(time.RFC3339), recentUseGroups, before.Next
	if q.GroupBy = "subject"; p.isSubject() {
		q.GroupBy = "resource"
	}
	ctx, cancel := context.WithTimeout(v.ctx, recentUseTimeout)
	defer cancel()
	if found, err := v.api.SearchAudit(ctx, q); err == nil {
		u.useSummary, u.searched = before.plus(found, q.GroupBy), true
		v.keepSummaries(before, u.useSummary)
	}
	return u
}

// lastSuccess returns a fact if the summary includes the newest successful request.
func (u *recentUse) lastSuccess() []fact {
	for i := range u.Groups {
		if g := &u.Groups[i]; g.Succeeded {
			return []fact{{"Last successful use found", recordTimeCell(&g.Last)}}
		}
	}
	return nil
}

// coverage states which period and nodes the summary covers.
func (u *recentUse) coverage() string {
	logs := "the audit logs of all nodes"
	if len(u.Missing)+len(u.Warnings) > 0 {
		logs = "the audit logs that could be searched"
	}
	noun, total := "request", 0
	if u.filter.Get("category") == changesCategory {
		noun = "change"
	}
	for i := range u.Groups {
		total += u.Groups[i].Count
	}
	period := "the last " + formatDuration(recentUsePeriod)
	if u.Next != "" {
		period = "the newest part of " + period
	}
	return plural(total, noun) + " in " + period + ", according to " + logs + "."
}

// useAlerts reports what the summary lacks, and offers to continue.
func (v *request) useAlerts(u *recentUse) []alert {
	alerts := incompleteAlerts(v, &u.AuditResponse)
	for i := range u.Missing {
		alerts[i].Buttons = append(alerts[i].Buttons, link{Text: "Search again", URL: v.r.URL.RequestURI()})
	}
	if u.Next != "" {
		reached := "."
		if u.SearchedTo != "" {
			reached = ", at " + timeCell(u.SearchedTo).Text + "."
		}
		if u.restarted {
			reached += " It started again from the newest records, because your earlier results have expired."
		}
		next := v.r.URL.EscapedPath() + "?use_after=" + url.QueryEscape(u.Next)
		alerts = append(alerts, alert{
			Level: "warn", Lines: []string{"The search stopped before it covered the whole period" + reached},
			Buttons: []link{{Text: "Continue with earlier records", URL: next}},
		})
	}
	return alerts
}

// useGroup sums up the requests that have a value in common.
type useGroup struct {
	key               string
	newest            *wire.AuditRecord
	actions           map[string]bool
	succeeded, failed int
}

// groupBy combines the groups of the summary, most recently used first.
func (u *recentUse) groupBy(key func(*wire.AuditRecord) string) (groups []*useGroup) {
	byKey := map[string]*useGroup{}
	for i := range u.Groups {
		part, r := &u.Groups[i], &u.Groups[i].Last
		g := byKey[key(r)]
		if g == nil {
			g = &useGroup{key: key(r), newest: r, actions: map[string]bool{}}
			byKey[g.key], groups = g, append(groups, g)
		}
		if g.actions[r.Action] = true; part.Succeeded {
			g.succeeded += part.Count
		} else {
			g.failed += part.Count
		}
	}
	return groups
}

// groupsTable lists one page of groups. The query parameter holds the number of groups on earlier pages.
func (v *request) groupsTable(groups []*useGroup, parameter, column string, name func(*useGroup) cell) *table {
	t := &table{Columns: []string{column, "Actions", "Succeeded", "Denied or failed", "Last request"}}
	from, _ := strconv.Atoi(v.query(parameter))
	from = max(min(from, len(groups)-1), 0)
	to := min(from+profileRows, len(groups))
	if to-from < len(groups) {
		t.Note = fmt.Sprintf("Showing %d to %d of %d, most recent first.", from+1, to, len(groups))
	}
	if query := v.r.URL.Query(); to < len(groups) {
		query.Set(parameter, strconv.Itoa(to))
		t.NextURL = v.r.URL.EscapedPath() + "?" + query.Encode()
	}
	for _, g := range groups[from:to] {
		t.Rows = append(t.Rows, []cell{
			name(g), listCell(slices.Sorted(maps.Keys(g.actions)), ""), countCell(g.succeeded), countCell(g.failed),
			recordTimeCell(g.newest),
		})
	}
	return t
}

func (v *request) recentUseSection(p *profile, u *recentUse) (section, error) {
	if !v.can(rbac.SearchAudit) {
		return section{Text: []string{"This requires access to the audit log. Ask an administrator or an auditor."}}, nil
	}
	s := section{Buttons: auditLinks(p, u)}
	if !u.searched {
		s.Alerts = []alert{{
			Level: "warn", Lines: []string{"The audit logs could not be searched, so recent use is unknown."},
			Next: "Reload the page, or open the audit records.",
		}}
		return s, nil
	}
	if s.Text, s.Alerts = []string{u.coverage()}, v.useAlerts(u); len(u.Groups) == 0 {
		return s, nil
	}
	names, err := v.subjectNames()
	if err != nil {
		return s, err
	}
	if len(u.Hours) > 0 {
		s.Charts = []chart{u.chart()}
	}
	if p.isSubject() {
		s.Table = v.groupsTable(u.groupBy(resourceOf), "use_from", "Resource",
			func(g *useGroup) cell { return resourceCell(v, names, g.newest) })
	} else {
		s.Table = v.groupsTable(u.groupBy(func(r *wire.AuditRecord) string { return r.Subject }), "use_from", "Caller",
			func(g *useGroup) cell { return subjectCell(v, names, cmp.Or(g.key, "not authenticated")) })
	}
	return s, nil
}

func auditLinks(p *profile, u *recentUse) []link {
	links := []link{{Text: "Matching audit records", URL: u.filter.url("range", "30d")}}
	switch {
	case p.query.Context != "":
		links = slices.Insert(links, 0, link{Text: "Find who decrypted", URL: p.records.url("category", "decrypt")})
	case p.query.Secret != "":
		links = slices.Insert(links, 0, link{Text: "Find who read it", URL: p.records.url("category", "reveal")})
	case p.query.CreatedBy != "":
		links = append(links, link{Text: "Sign-ins", URL: p.records.url("category", "login")})
	}
	changed := p.records
	if p.isSubject() {
		changed = recordsOf("key_id", p.records.Get("subject"))
	}
	return append(links, link{Text: "Changes to this " + p.noun, URL: changed.url("category", changesCategory)})
}

// chart plots the requests since the oldest one, in steps of whole hours.
func (u *recentUse) chart() chart {
	end := u.now.Truncate(time.Hour).Add(time.Hour)
	oldest, _ := time.Parse(time.RFC3339, u.Hours[0].Start) // the API sends only valid times
	covered := min(max(end.Sub(oldest), time.Hour), recentUsePeriod)
	step := ((covered-1)/(chartMinutes*time.Hour) + 1) * time.Hour
	span := step * chartMinutes
	first := end.Add(-span)
	var values [chartMinutes]float64
	for _, h := range u.Hours {
		at, _ := time.Parse(time.RFC3339, h.Start)
		values[min(max(at.Sub(first)/step, 0), chartMinutes-1)] += float64(h.Count) // the clocks of the nodes differ
	}
	peak := slices.Max(values[:])
	top := 2 * axisLimit(max(peak/2, 1)) // both ticks are whole numbers
	return chart{
		Title: "Requests", Unit: "per " + formatSpan(step), Peak: formatMeasurement(peak), Ticks: axisTicks(top),
		Period: formatSpan(span), HalfPeriod: formatSpan(span / 2),
		Bars: bars(values[:], top, func(slot int) string {
			return first.Add(time.Duration(slot)*step).Format(time.DateTime) + " UTC: " + plural(int(values[slot]), "request")
		}),
	}
}

// formatSpan formats a duration of at least an hour with three significant digits.
func formatSpan(d time.Duration) string {
	if d <= 60*time.Hour {
		return formatMeasurement(d.Hours()) + " h"
	}
	return formatMeasurement(d.Hours()/24) + " days"
}
