package console

import (
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
)

// auditScanLimit is the maximum number of audit records fetched to fill one page while housekeeping is hidden.
const auditScanLimit = 500

// housekeepingActions are the appliance's bookkeeping and the steps that precede a sign-in or a join. An automatic action
// that rotates or deletes something does not belong here.
var housekeepingActions = []rbac.Action{
	rbac.TallyAudit, rbac.HeartbeatAudit, rbac.MergeUsage, rbac.UpdateMember, rbac.MoveMasterKey,
	rbac.ListProviders, rbac.BeginSignIn, rbac.BeginPasskeyLogin, rbac.ReadJoin, rbac.RecordSubmission,
}

// An open dashboard repeats these reads and searches. They return only status, so they are hidden for every user.
var (
	dashboardReads    = []rbac.Action{rbac.WhoAmI, rbac.ReadOverview, rbac.ReadCluster, rbac.ListBackups}
	dashboardSearches = []string{"missed", "code=forbidden", "usage key_id=awaiting-destruction"}
)

func isHousekeeping(r *wire.AuditRecord, viewer string) bool {
	action := rbac.Action(r.Action)
	if r.Result != "success" {
		return action == rbac.RedeemDevice && r.Code == fault.Conflict.Code() // a CLI login polls until it is decided
	}

	dashboardSearch := readsAuditLogs(action) && slices.Contains(dashboardSearches, r.Resource)
	polled := dashboardSearch || slices.Contains(dashboardReads, action)
	return polled || slices.Contains(housekeepingActions, action) || isRoutineRead(r, viewer)
}

// seenReads holds the reads that have a row. An open page repeats its reads, and one row still reveals reconnaissance.
type seenReads map[[5]string]bool

// repeats reports whether r is a read that was seen before, and remembers it.
func (s seenReads) repeats(r *wire.AuditRecord) bool {
	action := rbac.Action(r.Action)
	byUser := strings.HasPrefix(r.Subject, "user_")
	if r.Result != "success" || !byUser || !isPlainRead(action) {
		return false
	}

	read := [5]string{r.Subject, r.Source, r.Action, r.Resource, r.Context}
	seen := s[read]
	s[read] = true
	return seen
}

// precedesUpsert reports whether r is the first attempt of a transit encryption that then created its missing key.
func precedesUpsert(r *wire.AuditRecord, newer []wire.AuditRecord) bool {
	if r.Code != "not-found" {
		return false
	}

	for i := range newer {
		n := &newer[i]
		created := rbac.Action(n.Action) == rbac.CreateTransitKey && n.Result == "success" && n.Context == r.Context
		sameRequest := n.Node == r.Node && n.Subject == r.Subject && n.RequestID == r.RequestID
		if created && sameRequest && markOf(n).arrivedWith(markOf(r)) {
			return true
		}
	}
	return false
}

// auditView decides which audit records get a row.
type auditView struct {
	viewer           string // a user ID
	pair             bool   // show only the outcome of an action that has one
	hideHousekeeping bool
	carried          openOutcomes // from the previous page
}

// auditRows is the part of a search result that a page shows.
type auditRows struct {
	shown        []int        // indexes of the records
	housekeeping int          // number of hidden actions
	open         openOutcomes // for the next page
}

// rows selects among records, which are ordered newest first.
func (a auditView) rows(records []wire.AuditRecord) auditRows {
	type change struct{ node, request, time, action string }
	listed := map[change]bool{}
	reads := seenReads{}
	rows := auditRows{open: slices.Clone(a.carried)}

	for i := range records {
		r := &records[i]
		folded := false
		switch {
		case !a.pair:
		case r.Result == resultStarted:
			folded = rows.open.take(r)
		case rbac.Action(r.Action) == rbac.ChangeValues:
			folded = listed[change{r.Node, r.RequestID, r.Time, r.Cause}]
		default:
			rows.open = append(rows.open, markOf(r))
		}

		switch {
		case folded:
		case a.hideHousekeeping && (isHousekeeping(r, a.viewer) || precedesUpsert(r, records[:i]) || reads.repeats(r)):
			rows.housekeeping++
		default:
			rows.shown = append(rows.shown, i)
			listed[change{r.Node, r.RequestID, r.Time, r.Action}] = true
		}
	}

	if len(records) > 0 {
		rows.open = rows.open.runningAt(&records[len(records)-1])
	}
	return rows
}

// searchPage returns the records for a page of up to about pageSize rows.
//
// The API cannot exclude actions, so this function fetches extra records and filters them. The API's cursor points past
// the last record fetched, so truncating the result would make the next page skip records. If more than one page
// remains after filtering, the function therefore repeats the search with a smaller limit.
func (a auditView) searchPage(
	search func(wire.AuditQuery) (wire.AuditResponse, error), q wire.AuditQuery,
) (wire.AuditResponse, auditRows, error) {
	q.Limit = pageSize
	if a.hideHousekeeping {
		q.Limit = auditScanLimit
	}

	found, err := search(q)
	rows := a.rows(found.Records)
	if err != nil || len(rows.shown) <= pageSize {
		return found, rows, err
	}

	q.Limit = rows.shown[pageSize]
	found, err = search(q)
	return found, a.rows(found.Records), err
}

// isRoutineRead reports whether an audit record describes a successful list or read request by the user who is viewing
// the log. Reads by other users are never routine, because they may be reconnaissance. The viewer's CLI reads also
// count, because audit records do not distinguish the console from the CLI. An audit log search is routine only if it
// has no search terms, or those of an object's page or the application list.
func isRoutineRead(r *wire.AuditRecord, viewer string) bool {
	if r.Result != "success" || r.Subject != viewer {
		return false
	}
	action := rbac.Action(r.Action)
	if readsAuditLogs(action) {
		lastTerm := r.Resource[strings.LastIndexByte(r.Resource, ' ')+1:]
		return slices.Contains([]string{"", "missed", "changes", "category=use", "usage"}, lastTerm) ||
			slices.Contains(deletionSearches, r.Resource)
	}
	return isPlainRead(action)
}

// readsAuditLogs reports whether the action is a search or a usage report, whose resource lists its terms.
func readsAuditLogs(action rbac.Action) bool {
	return action == rbac.SearchAudit || action == rbac.ReadUsage
}

// isPlainRead reports whether an action reads without exporting data.
func isPlainRead(action rbac.Action) bool {
	return action.Event() == rbac.EventRead && action != rbac.ReadBackup && action != rbac.AttestAudit
}
