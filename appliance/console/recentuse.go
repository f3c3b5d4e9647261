package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// Limits of the audit search on an object's page.
const (
	recentUsePeriod  = 30 * 24 * time.Hour
	recentUseRecords = 500
	recentUseTimeout = 2 * time.Second // an unreachable node would otherwise delay the page for the whole search timeout
)

// recentUse holds the newest audit records of an object's use, or of a user's changes.
type recentUse struct {
	wire.AuditResponse
	filter   auditFilter
	searched bool // false if the user may not search, or the search failed
	now      time.Time
}

// loadRecentUse never fails, because operators need an object's page even if the audit logs are busy.
func (v *request) loadRecentUse(p *profile) *recentUse {
	u := &recentUse{filter: p.records.with("category", "use"), now: time.Now().UTC()}
	if p.query.CreatedBy != "" { // users cannot use keys
		u.filter = p.records.with("category", changesCategory)
	}
	if !v.can(rbac.SearchAudit) {
		return u
	}
	q := u.filter.query(u.now)
	q.From, q.Limit = u.now.Add(-recentUsePeriod).Format(time.RFC3339), recentUseRecords
	ctx, cancel := context.WithTimeout(v.ctx, recentUseTimeout)
	defer cancel()
	if found, err := v.api.SearchAudit(ctx, q); err == nil {
		// A write or a stream has a second record with its outcome.
		found.Records = slices.DeleteFunc(found.Records, func(r wire.AuditRecord) bool { return r.Result == "started" })
		u.AuditResponse, u.searched = found, true
	}
	return u
}

// lastSuccess returns a fact if the records include a successful request.
func (u *recentUse) lastSuccess() []fact {
	for i := range u.Records {
		if r := &u.Records[i]; succeeded(r) {
			return []fact{{"Last successful use found", recordTimeCell(r)}}
		}
	}
	return nil
}

// succeeded reports whether a request, or at least one item of a batch, succeeded.
func succeeded(r *wire.AuditRecord) bool {
	return r.Result == "success" && (len(r.Items) == 0 || r.FailedItems() < len(r.Items))
}

// coverage states which period and nodes the records cover.
func (u *recentUse) coverage() string {
	logs := "the retained audit logs of all nodes"
	if len(u.Missing)+len(u.Warnings) > 0 {
		logs = "the audit logs that could be searched"
	}
	count := plural(len(u.Records), "request")
	if u.filter.Get("category") == changesCategory {
		count = plural(len(u.Records), "change")
	}
	if u.Next == "" {
		return count + " in the last " + formatDuration(recentUsePeriod) + ", according to " + logs + "."
	}
	return "Only the newest " + count + " in " + logs + ", since " + u.oldest().Format(time.DateTime) +
		" UTC. Open the audit records for earlier activity."
}

// oldest returns the time of the oldest record or, if there is none, the time that the search reached.
func (u *recentUse) oldest() time.Time {
	stamp := u.SearchedTo
	if n := len(u.Records); n > 0 {
		stamp = u.Records[n-1].Time
	}
	at, err := time.Parse(time.RFC3339, stamp)
	if err != nil {
		return u.now
	}
	return at.UTC()
}

// useGroup sums up the records that have a value in common.
type useGroup struct {
	key               string
	newest            *wire.AuditRecord
	actions           map[string]bool
	succeeded, failed int
}

// groupBy groups the records, most recently used first.
func (u *recentUse) groupBy(key func(*wire.AuditRecord) string) (groups []*useGroup) {
	byKey := map[string]*useGroup{}
	for i := range u.Records {
		r := &u.Records[i]
		g := byKey[key(r)]
		if g == nil {
			g = &useGroup{key: key(r), newest: r, actions: map[string]bool{}}
			byKey[g.key], groups = g, append(groups, g)
		}
		if g.actions[r.Action] = true; succeeded(r) {
			g.succeeded++
		} else {
			g.failed++
		}
	}
	return groups
}

// groupsTable lists the most recent groups.
func groupsTable(groups []*useGroup, column string, name func(*useGroup) cell) *table {
	t := &table{Columns: []string{column, "Actions", "Succeeded", "Denied or failed", "Last request"}}
	if len(groups) > profileRows {
		t.Note = "Showing the most recent " + countCell(profileRows).Text + " of " + countCell(len(groups)).Text + "."
		groups = groups[:profileRows]
	}
	for _, g := range groups {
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
	if s.Text, s.Alerts = []string{u.coverage()}, incompleteAlerts(v, &u.AuditResponse); len(u.Records) == 0 {
		return s, nil
	}
	names, err := v.subjectNames()
	if err != nil {
		return s, err
	}
	if s.Charts = []chart{u.chart()}; p.isSubject() {
		s.Table = groupsTable(u.groupBy(resourceOf), "Resource", func(g *useGroup) cell { return resourceCell(v, names, g.newest) })
	} else {
		s.Table = groupsTable(u.groupBy(func(r *wire.AuditRecord) string { return r.Subject }), "Caller",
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

// chart plots the records. If older records were left out, the chart starts at the oldest one, so that the time before
// it does not look idle.
func (u *recentUse) chart() chart {
	span := max(u.now.Sub(u.oldest()), chartMinutes*time.Millisecond)
	for _, whole := range []time.Duration{time.Hour, 24 * time.Hour, 7 * 24 * time.Hour, recentUsePeriod} {
		if u.Next == "" && span <= whole {
			span = whole
			break
		}
	}
	first, step := u.now.Add(-span), span/chartMinutes
	var values [chartMinutes]float64
	for i := range u.Records {
		if at, err := time.Parse(time.RFC3339, u.Records[i].Time); err == nil {
			values[min(max(at.Sub(first)/step, 0), chartMinutes-1)]++ // the clocks of the nodes differ
		}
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

// formatSpan formats a duration with three significant digits.
func formatSpan(d time.Duration) string {
	switch {
	case d < time.Minute:
		return formatMeasurement(d.Seconds()) + " s"
	case d <= time.Hour:
		return formatMeasurement(d.Minutes()) + " min"
	case d <= 48*time.Hour:
		return formatMeasurement(d.Hours()) + " h"
	default:
		return formatMeasurement(d.Hours()/24) + " days"
	}
}
