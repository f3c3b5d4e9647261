package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// Limits of the usage on an object's page.
const (
	recentUseDays    = 30
	recentUseRows    = 1000
	recentUseTimeout = 4 * time.Second
	// latestRequests is the number of audit records in which an application's page looks for its clients.
	latestRequests = 200
)

// recentUse holds the summary of an object's use, or of a user's changes.
type recentUse struct {
	filter auditFilter
	noun   string // of what is counted
	known  bool   // false if the user may not read the audit logs, or that failed
	now    time.Time

	groups []wire.AuditGroup // newest first; the totals have no records, so Last may have no receipt
	days   []wire.AuditDay
	gaps   wire.AuditResponse // only Missing and Warnings
}

// loadRecentUse never fails, because operators need an object's page even if the audit logs are busy.
func (v *request) loadRecentUse(p *profile) *recentUse {
	u := &recentUse{filter: p.records.with("category", "use"), noun: "use", now: time.Now().UTC()}
	if !v.can(rbac.SearchAudit) {
		return u
	}

	ctx, cancel := context.WithTimeout(v.ctx, recentUseTimeout)
	defer cancel()

	if p.query.CreatedBy != "" { // users cannot use keys
		u.filter = p.records.with("category", changesCategory)
		u.noun = "change"
		u.loadChanges(ctx, v)
		return u
	}

	q := wire.AuditUsageQuery{
		Days: recentUseDays, Object: p.records.Get("object"), KeyID: p.records.Get("key_id"), Limit: recentUseRows,
	}
	if p.isSubject() {
		q.Subjects = p.records.Get("subject")
		q.GroupBy = "resource"
	}
	if found, err := v.api.AuditUsage(ctx, q); err == nil {
		u.setTotals(&found)
	}
	return u
}

func (u *recentUse) setTotals(found *wire.AuditUsageResponse) {
	u.known = true
	u.days = found.Days
	u.gaps = wire.AuditResponse{Missing: found.Missing, Warnings: found.Warnings}
	if found.Next != "" {
		u.gaps.Warnings = append(u.gaps.Warnings, "the table omits some rows; 'cryptoserve audit usage --days 30' lists all")
	}

	add := func(row *wire.AuditUsage, count uint64, at, result string) {
		if count == 0 {
			return
		}

		last := wire.AuditRecord{
			Time: at, Tenant: row.Tenant, Subject: row.Subject, Action: row.Action, Context: row.Context,
			Resource: row.Resource, Result: result,
		}
		u.groups = append(u.groups, wire.AuditGroup{Count: int(count), Succeeded: result == "success", Last: last}) // #nosec G115 -- a count
	}
	for i := range found.Usage {
		row := &found.Usage[i]
		add(row, row.Calls, row.LastUsedAt, "success")
		add(row, row.Refused, row.LastRefusedAt, "denied")
	}
	slices.SortStableFunc(u.groups, func(a, b wire.AuditGroup) int { return cmp.Compare(b.Last.Time, a.Last.Time) })
}

// loadChanges searches the audit logs, because the usage totals count no changes.
func (u *recentUse) loadChanges(ctx context.Context, v *request) {
	q := u.filter.query(u.now)
	q.From = u.now.AddDate(0, 0, -recentUseDays).Format(time.RFC3339)
	q.Limit = recentUseRows
	q.GroupBy = "resource"

	found, err := v.api.SearchAudit(ctx, q)
	if err != nil {
		return
	}

	u.known = true
	u.groups = found.Groups
	u.gaps = wire.AuditResponse{Missing: found.Missing, Warnings: found.Warnings}
	if found.Next != "" {
		u.gaps.Warnings = append(u.gaps.Warnings, "only the newest changes are counted; open the audit records for the others")
	}

	for _, hour := range found.Hours {
		day, _, _ := strings.Cut(hour.Start, "T")
		u.days = append(u.days, wire.AuditDay{Day: day, Count: hour.Count})
	}
}

// latestClients groups an application's latest requests by host or workload, which the usage totals do not record.
func (v *request) latestClients(u *recentUse) []*useGroup {
	if len(u.groups) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(v.ctx, optionalCallTimeout)
	defer cancel()

	q := u.filter.query(u.now)
	q.Limit = latestRequests
	found, _ := v.api.SearchAudit(ctx, q) // the page works without the table

	var latest recentUse
	for i := range found.Records {
		r := &found.Records[i]
		latest.groups = append(latest.groups, wire.AuditGroup{Count: 1, Succeeded: r.Result == "success", Last: *r})
	}
	return latest.groupBy(clientOf)
}

// lastSuccess returns a fact if the summary includes a successful request.
func (u *recentUse) lastSuccess() []fact {
	for i := range u.groups {
		if g := &u.groups[i]; g.Succeeded {
			return []fact{{"Last successful use found", preciseTimeCell(g.Last.Time)}}
		}
	}
	return nil
}

// coverage states which period and nodes the summary covers.
func (u *recentUse) coverage() string {
	total := 0
	for _, day := range u.days {
		total += day.Count
	}

	period := "the last " + plural(recentUseDays, "day")
	if len(u.gaps.Missing)+len(u.gaps.Warnings) > 0 {
		return plural(total, u.noun) + " in the audit records that could be counted, which may not cover " + period + "."
	}
	return plural(total, u.noun) + " in " + period + ", according to the audit logs of all nodes."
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
	for i := range u.groups {
		part, r := &u.groups[i], &u.groups[i].Last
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
			preciseTimeCell(g.newest.Time),
		})
	}
	return t
}

func (v *request) recentUseSection(p *profile, u *recentUse) (section, error) {
	if !v.can(rbac.SearchAudit) {
		return section{Text: []string{"This requires access to the audit log. Ask an administrator or an auditor."}}, nil
	}
	s := section{Buttons: auditLinks(p, u)}
	if !u.known {
		s.Alerts = []alert{{
			Level: "warn", Lines: []string{"The audit logs could not be searched, so recent use is unknown."},
			Next: "Reload the page, or open the audit records.",
		}}
		return s, nil
	}

	s.Text = []string{u.coverage()}
	s.Alerts = incompleteAlerts(v, &u.gaps)
	if slices.ContainsFunc(u.groups, func(g wire.AuditGroup) bool { return !g.Succeeded }) {
		s.Text[0] += " That includes the rejected ones."
	}
	if !p.isSubject() {
		s.Text = append(s.Text, "Stored data, database backups and jobs that run rarely may need it even without recent use.")
	}
	if slices.ContainsFunc(u.groups, issuesMessageKeys) {
		s.Text = append(s.Text, "Here, a message key counts once, when it is issued. The appliance cannot see its use.")
	}
	if len(u.groups) == 0 {
		return s, nil
	}

	names, err := v.subjectNames()
	if err != nil {
		return s, err
	}
	if len(u.days) > 0 {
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

func issuesMessageKeys(g wire.AuditGroup) bool {
	action := rbac.Action(g.Last.Action)
	return action == rbac.MessageKey || action == rbac.OpenMessageKey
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

// chart plots the counts of each day, in every other slot.
func (u *recentUse) chart() chart {
	const slotsPerDay = chartMinutes / recentUseDays
	var values [chartMinutes]float64
	var titles [chartMinutes]string
	for _, d := range u.days {
		at, _ := time.Parse(time.DateOnly, d.Day) // the API sends only valid dates
		age := int(u.now.Sub(at).Hours() / 24)
		slot := min(max(chartMinutes-1-age*slotsPerDay, 0), chartMinutes-1) // the clocks of the nodes differ

		values[slot] += float64(d.Count)
		titles[slot] = d.Day + ": " + plural(int(values[slot]), u.noun)
	}

	peak := slices.Max(values[:])
	top := 2 * axisLimit(max(peak/2, 1)) // both ticks are whole numbers
	return chart{
		Title: "Activity", Unit: u.noun + "s per UTC day", Peak: formatMeasurement(peak), Ticks: axisTicks(top),
		Period: plural(recentUseDays, "day"), HalfPeriod: plural(recentUseDays/2, "day"),
		Bars: bars(values[:], top, func(slot int) string { return titles[slot] }),
	}
}
