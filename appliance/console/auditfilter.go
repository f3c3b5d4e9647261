package console

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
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

// changesCategory stands for the API's "changes" flag.
const changesCategory = "changes"

// auditCategories are the groups of actions that the query parameter "category" selects.
var auditCategories = []choice{
	{Label: "All"},
	{Value: "decrypt", Label: "Decryption"},
	{Value: "encrypt", Label: "Encryption"},
	{Value: "sign", Label: "Signatures and MACs"},
	{Value: "reveal", Label: "Secret and KMIP reads"},
	{Value: "use", Label: "Any key or secret use"},
	{Value: changesCategory, Label: "Changes"},
	{Value: "login", Label: "Sign-ins"},
}

// advancedAuditFields are the filters in the collapsed part of the form.
var advancedAuditFields = []field{
	{Name: "from", Label: "From", Kind: textField, LocalDate: true, Help: "Such as 2026-12-24 18:00"},
	{Name: "to", Label: "To (exclusive)", Kind: textField, LocalDate: true, Help: "Such as 2026-12-25"},
	{Name: "object", Label: "Object, such as key:invoices", Kind: textField},
	{Name: "action", Label: "Action, such as key.rotate", Kind: textField},
	{Name: "code", Label: "Error code", Kind: textField},
	{Name: "request_id", Label: "Request ID", Kind: textField},
	{Name: "label", Label: "Request label", Kind: textField},
	{Name: "fingerprint", Label: "Ciphertext fingerprint", Kind: textField, Pattern: fingerprintPattern, Help: "16 hex digits"},
	{Name: "receipt", Label: "Receipt", Kind: textField},
	{Name: "exact_action", Label: "Exact action, without batches and streams", Kind: checkboxField},
	{Name: "missed", Label: "Changes by others since my last session", Kind: checkboxField},
}

// auditFilter holds the non-empty filter parameters of the audit log page.
type auditFilter struct{ url.Values }

func parseAuditFilter(query url.Values) auditFilter {
	names := []string{"range", "subject", "context", "key_id", "category", "result", "reads"}
	for _, f := range advancedAuditFields {
		names = append(names, f.Name)
	}
	f := auditFilter{url.Values{}}
	for _, name := range names {
		if value := strings.TrimSpace(query.Get(name)); value != "" {
			f.Set(name, value)
		}
	}
	if object := query.Get("object"); strings.HasPrefix(object, "secret:") { // a path can end in a space
		f.Set("object", object)
	}
	return f
}

// recordsOf returns a filter with one parameter.
func recordsOf(name, value string) auditFilter { return auditFilter{url.Values{name: {value}}} }

// query returns the API query for the filter. A time range preset and the "from" parameter both apply.
func (f auditFilter) query(now time.Time) wire.AuditQuery {
	q := wire.AuditQuery{
		From: timeParameter(f.Get("from")), To: timeParameter(f.Get("to")), RequestID: f.Get("request_id"), Receipt: f.Get("receipt"),
		Subject: f.Get("subject"), Action: f.Get("action"), Context: f.Get("context"),
		KeyID: f.Get("key_id"), Result: f.Get("result"), Code: f.Get("code"), Category: f.Get("category"), Missed: f.Has("missed"),
		ExactAction: f.Has("exact_action"), Object: f.Get("object"), Fingerprint: f.Get("fingerprint"), Label: f.Get("label"),
	}
	if q.Category == changesCategory {
		q.Category, q.Changes = "", true
	}
	for _, r := range auditRanges {
		if r.value == f.Get("range") {
			q.From = laterStart(q.From, now.Add(-r.length))
		}
	}
	return q
}

// laterStart returns the later of two starts of a period. It returns invalid text as it is, for the API to reject.
func laterStart(from string, preset time.Time) string {
	at, err := time.Parse(time.RFC3339, from)
	earlier := err == nil && at.Before(preset)
	if from == "" || earlier {
		return preset.UTC().Format(time.RFC3339)
	}
	return from
}

// localDateHelp explains a field.LocalDate.
const localDateHelp = "A date or time without an offset is in the time zone in which the console shows times."

// timeParameter reads a date, or a date and time without an offset, as UTC. The API validates any other text.
// With JavaScript, the browser has already converted the value of a field.LocalDate.
func timeParameter(text string) string {
	spaced := strings.Replace(text, "T", " ", 1)

	for _, layout := range []string{time.DateOnly, "2006-01-02 15:04", time.DateTime} {
		if at, err := time.Parse(layout, spaced); err == nil {
			return at.Format(time.RFC3339Nano)
		}
	}
	return text
}

// pairs reports whether the page shows one row per action. A search for starts, a request, a receipt or a
// ciphertext shows every record. A stream that failed has its fingerprint only in its start.
func (f auditFilter) pairs() bool {
	return f.Get("result") != resultStarted && !f.Has("request_id") && !f.Has("receipt") && !f.Has("fingerprint")
}

// hidesHousekeeping reports whether the page omits housekeeping (see isHousekeeping). A search for a specific subject,
// action or record never does.
func (f auditFilter) hidesHousekeeping() bool {
	return !slices.ContainsFunc([]string{
		"reads", "subject", "action", "category", "request_id", "receipt", "missed", "label",
	}, f.Has)
}

// with returns a copy of the filter in which one parameter is set, or removed if the value is empty.
func (f auditFilter) with(name, value string) auditFilter {
	query := maps.Clone(f.Values)
	if query.Set(name, value); value == "" {
		query.Del(name)
	}
	return auditFilter{query}
}

// url returns the URL of the audit log with this filter and one more parameter.
func (f auditFilter) url(name, value string) string {
	return pageURL("audit") + "?" + f.with(name, value).Encode()
}

// form returns the filter form.
func (f auditFilter) form(v *request) *formSpec {
	ranges := []choice{{Label: "All time"}}
	if f.Has("from") || f.Has("to") {
		ranges[0].Label = "Custom"
	}
	for _, r := range auditRanges {
		ranges = append(ranges, choice{Value: r.value, Label: r.label, Selected: r.value == f.Get("range")})
	}
	form := &formSpec{Get: true, Button: "Apply filters", Fields: []field{
		{Name: "range", Label: "Time range", Kind: selectField, Choices: ranges},
		f.selector("category", "Category", auditCategories),
		v.picker(field{Name: "subject", Label: "User or application", Value: f.Get("subject")}, pickSubject),
		v.picker(field{Name: "context", Label: "Context", Value: f.Get("context")}, pickContext),
		v.picker(field{Name: "key_id", Label: "Key or other resource", Value: f.Get("key_id")}, pickKey),
		f.selector("result", "Result", resultChoices()),
		{Name: "reads", Label: "Show housekeeping", Kind: checkboxField, Value: f.Get("reads")},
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

func resultChoices() []choice {
	list := []choice{{Label: "All"}}
	for _, outcome := range audit.SuccessOutcomes() {
		list = append(list, choices(nil, string(outcome))...)
	}

	list = append(list, choices(nil, "denied", "failed", resultStarted)...)
	return append(list, choice{Value: "success", Label: "any success"})
}

// selector returns a select field that shows the filter's value.
func (f auditFilter) selector(name, label string, options []choice) field {
	options = slices.Clone(options)
	for i := range options {
		options[i].Selected = options[i].Value == f.Get(name)
	}
	return field{Name: name, Label: label, Kind: selectField, Choices: options}
}
