package console

import (
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// auditScanLimit is the maximum number of audit records fetched to fill one page while housekeeping is hidden.
const auditScanLimit = 500

// housekeepingActions are the appliance's bookkeeping and the steps that precede a sign-in or a join. An automatic action
// that rotates or deletes something does not belong here.
var housekeepingActions = []rbac.Action{
	rbac.TallyAudit, rbac.HeartbeatAudit, rbac.MergeUsage, rbac.UpdateMember, rbac.MoveMasterKey,
	rbac.ListProviders, rbac.BeginSignIn, rbac.BeginPasskeyLogin, rbac.ReadJoin,
}

func isHousekeeping(r *wire.AuditRecord, viewer string) bool {
	if r.Result != "success" {
		return false
	}
	return slices.Contains(housekeepingActions, rbac.Action(r.Action)) || isRoutineRead(r, viewer)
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
		case a.hideHousekeeping && (isHousekeeping(r, a.viewer) || precedesUpsert(r, records[:i])):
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
