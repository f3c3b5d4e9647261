package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// auditRanges are the time presets of the audit log, selected by the query parameter "range".
var auditRanges = []struct {
	value, label string
	length       time.Duration
}{
	{"15m", "Last 15 minutes", 15 * time.Minute},
	{"1h", "Last hour", time.Hour},
	{"24h", "Last 24 hours", 24 * time.Hour},
	{"7d", "Last 7 days", 7 * 24 * time.Hour},
	{"30d", "Last 30 days", 30 * 24 * time.Hour},
}

// advancedAuditFields are the filters in the collapsed part of the form.
var advancedAuditFields = []field{
	{Name: "from", Label: "From (UTC date or RFC 3339 time)", Kind: textField},
	{Name: "to", Label: "To (exclusive)", Kind: textField},
	{Name: "context", Label: "Context", Kind: textField},
	{Name: "key_id", Label: "Key name or version ID", Kind: textField},
	{Name: "subject_id", Label: "Subject name or ID", Kind: textField},
	{Name: "code", Label: "Error code", Kind: textField},
	{Name: "request_id", Label: "Request ID", Kind: textField},
	{Name: "receipt", Label: "Receipt", Kind: textField},
	{Name: "exact_action", Label: "Exact action, without batches and streams", Kind: checkboxField},
	{Name: "changes", Label: "Changes only", Kind: checkboxField},
	{Name: "missed", Label: "Changes by others since my last session", Kind: checkboxField},
}

// auditFilter holds the non-empty filter parameters of the audit log page.
type auditFilter struct{ url.Values }

func parseAuditFilter(query url.Values) auditFilter {
	names := []string{"range", "subject", "action", "result", "reads"}
	for _, f := range advancedAuditFields {
		names = append(names, f.Name)
	}
	f := auditFilter{url.Values{}}
	for _, name := range names {
		if value := strings.TrimSpace(query.Get(name)); value != "" {
			f.Set(name, value)
		}
	}
	return f
}

// query returns the API query for the filter. A time range preset overrides the "from" parameter. A subject that the
// user typed overrides the subject selected from the list.
func (f auditFilter) query(now time.Time) wire.AuditQuery {
	q := wire.AuditQuery{
		From: timeParameter(f.Get("from")), To: timeParameter(f.Get("to")), RequestID: f.Get("request_id"), Receipt: f.Get("receipt"),
		Subject: cmp.Or(f.Get("subject_id"), f.Get("subject")), Action: f.Get("action"), Context: f.Get("context"),
		KeyID: f.Get("key_id"), Result: f.Get("result"), Code: f.Get("code"), Changes: f.Has("changes"), Missed: f.Has("missed"),
		ExactAction: f.Has("exact_action"),
	}
	for _, r := range auditRanges {
		if r.value == f.Get("range") {
			q.From = now.Add(-r.length).UTC().Format(time.RFC3339)
		}
	}
	return q
}

// timeParameter converts a date to the start of that day in UTC, as the CLI does. The API validates any other text.
func timeParameter(text string) string {
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		return day.Format(time.RFC3339)
	}
	return text
}

// hidesReads reports whether the page omits routine reads, which are the user's own successful read requests (see
// isRoutineRead). A search for a specific subject, action, object or record never omits them.
func (f auditFilter) hidesReads() bool {
	return !slices.ContainsFunc([]string{
		"reads", "subject", "subject_id", "action", "context", "key_id", "request_id", "receipt", "changes", "missed",
	}, f.Has)
}

// url returns the URL of the audit log with this filter and one more parameter.
func (f auditFilter) url(name, value string) string {
	query := maps.Clone(f.Values)
	query.Set(name, value)
	return pageURL("audit") + "?" + query.Encode()
}

// form returns the filter form. Its drop-down lists include the actions and subjects of the displayed records, in
// addition to the known ones. This covers users who may not list subjects, and audit actions that are not RBAC actions.
func (f auditFilter) form(names map[string]string, records []wire.AuditRecord) *formSpec {
	actions, subjects := map[string]string{}, map[string]string{}
	for _, a := range rbac.All() {
		actions[string(a)] = string(a)
	}
	maps.Copy(subjects, names)
	for i := range records {
		r := &records[i]
		actions[r.Action], subjects[r.Subject] = r.Action, cmp.Or(names[r.Subject], r.Subject)
	}
	for id := range names {
		if strings.HasPrefix(id, "app_") {
			subjects[id] += " (application)"
		}
	}
	ranges := []choice{{Label: "All time"}}
	if f.Has("from") || f.Has("to") {
		ranges[0].Label = "Custom"
	}
	for _, r := range auditRanges {
		ranges = append(ranges, choice{Value: r.value, Label: r.label, Selected: r.value == f.Get("range")})
	}
	results := map[string]string{"success": "success", "denied": "denied", "failed": "failed", "started": "started"}
	form := &formSpec{Get: true, Button: "Apply filters", Fields: []field{
		{Name: "range", Label: "Time range", Kind: selectField, Choices: ranges},
		f.picker("subject", "User or application", subjects),
		f.picker("action", "Action", actions),
		f.picker("result", "Result", results),
		{Name: "reads", Label: "Show my routine reads", Kind: checkboxField, Value: f.Get("reads")},
	}}
	for _, advanced := range advancedAuditFields {
		advanced.Value = f.Get(advanced.Name)
		form.Advanced = append(form.Advanced, advanced)
		form.AdvancedOpen = form.AdvancedOpen || advanced.Value != ""
	}
	if len(f.Values) > 0 {
		form.ResetURL = pageURL("audit")
	}
	return form
}

// picker returns a select field for a map of values to labels, sorted by label. It always includes the current value,
// so that resubmitting the form preserves a filter that came from a link.
func (f auditFilter) picker(name, label string, labels map[string]string) field {
	current := f.Get(name)
	labels[current] = cmp.Or(labels[current], current)
	delete(labels, "")
	options := make([]choice, 0, len(labels)+1)
	for value, text := range labels {
		options = append(options, choice{Value: value, Label: text, Selected: value == current})
	}
	slices.SortFunc(options, func(a, b choice) int { return cmp.Or(cmp.Compare(a.Label, b.Label), cmp.Compare(a.Value, b.Value)) })
	return field{Name: name, Label: label, Kind: selectField, Choices: slices.Insert(options, 0, choice{Label: "All"})}
}

// routineReads are the read-only API actions that the console performs to render its pages. By default, the audit log
// page hides the viewer's own records of these actions.
var routineReads = []rbac.Action{
	rbac.WhoAmI, rbac.ListSessions, rbac.ListPasskeys, rbac.ListRoles, rbac.ListAlgorithms, rbac.ReadFIPS, rbac.ReadOverview,
	rbac.ReadInventory, rbac.CheckFIPS,
	rbac.PlanAction, rbac.ListContexts, rbac.ListKeys, rbac.ReadKey, rbac.ListVersions, rbac.KeyUsage, rbac.ListPolicies,
	rbac.ReadPolicy, rbac.ReadSettings, rbac.ListApplications, rbac.ReadApplication, rbac.ReadTokens, rbac.ListApprovals,
	rbac.ReadOwnApplication,
	rbac.ReadApproval, rbac.ListImports, rbac.ListTenants, rbac.ListUsers, rbac.ReadUser, rbac.ListInvitations,
	rbac.ReadCluster, rbac.ListJoins, rbac.ReadMasterKeys, rbac.ListBackups, rbac.ListAuditHolds,
}

// isRoutineRead reports whether an audit record describes a successful list or read request by the user who is viewing
// the log. Reads by other users are never routine, because they may be reconnaissance. The viewer's CLI reads also
// count, because audit records do not distinguish the console from the CLI. An audit log search is routine only if it
// has no search terms.
func isRoutineRead(r *wire.AuditRecord, viewer string) bool {
	if r.Result != "success" || r.Subject != viewer {
		return false
	}
	if rbac.Action(r.Action) == rbac.SearchAudit {
		return r.Resource == "" || r.Resource == "missed" || r.Resource == "changes"
	}
	return slices.Contains(routineReads, rbac.Action(r.Action))
}

// auditScanLimit is the maximum number of audit records fetched to fill one page when the viewer's own read requests
// are hidden.
const auditScanLimit = 500

// searchAuditPage returns about pageSize audit records. If hideReads is set, it omits the viewer's own read requests
// and returns their count in hidden.
//
// The API cannot exclude actions, so this function fetches extra records and filters them. The API's cursor points past
// the last record fetched, so truncating the result would make the next page skip records. If more than one page
// remains after filtering, the function therefore repeats the search with a smaller limit.
func searchAuditPage(
	search func(wire.AuditQuery) (wire.AuditResponse, error), q wire.AuditQuery, viewer string, hideReads bool,
) (found wire.AuditResponse, hidden int, err error) {
	if !hideReads {
		q.Limit = pageSize
		found, err = search(q)
		return found, 0, err
	}
	q.Limit = auditScanLimit
	if found, err = search(q); err != nil {
		return found, 0, err
	}
	visible := 0
	for i := range found.Records {
		if isRoutineRead(&found.Records[i], viewer) {
			continue
		}
		if visible++; visible > pageSize {
			q.Limit = i
			found, err = search(q)
			break
		}
	}
	total := len(found.Records)
	found.Records = slices.DeleteFunc(found.Records, func(r wire.AuditRecord) bool { return isRoutineRead(&r, viewer) })
	return found, total - len(found.Records), err
}
