package console

import (
	"context"
	"errors"
	"net/http"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// alertLevel is the level of an alert by the urgency of a reason.
func alertLevel(urgency string) string {
	switch urgency {
	case "page":
		return "bad"
	case "ticket":
		return "warn"
	default:
		return "notice"
	}
}

// remedies are what a person can do here about a finding, or the page that tells more. Some need the machine of a node.
func (v *request) remedies(code string) []link {
	page := func(name, path string) []link {
		if !v.can(rbac.ReadCluster) {
			return nil
		}
		return []link{{Text: name, URL: pageURL(path)}}
	}
	switch code {
	case "backup-late", "backup-failed", "backup-missing", "keys-not-backed-up":
		return v.buttons("", "create-backup")
	case "one-operator", "one-owner":
		return v.buttons("", "invite-user")
	case "upgrade-not-finalised":
		return v.buttons("", "finalise")
	case "access-recovered":
		return v.buttons("", "contain-recovery")
	case "certificate-ends":
		return page("Certificates", "certificates")
	case "master-key-missing", "master-key-rotation-stalled":
		return page("Master keys", "master-keys")
	case "clock-untrusted":
		return v.buttons("", "confirm-clock")
	case "hsm-unavailable":
		return page("Tokens", "tokens")
	case "no-majority", "no-spare-node", "slow-disk", "clock-skew", "restart-needed", "records-put-back":
		return page("Nodes", "nodes")
	default:
		return nil
	}
}

const (
	// maxMissedChanges is how many changes the first page shows, and missedChangesTimeout how long it waits for them: it has more to say.
	maxMissedChanges     = 8
	missedChangesTimeout = 2 * time.Second
)

// missedChangesSection shows what others changed since the person was last here. The page does without it when the audit log does not answer.
func missedChangesSection(v *request) []section {
	ctx, cancel := context.WithTimeout(v.ctx, missedChangesTimeout)
	defer cancel()
	found, err := v.api.SearchAudit(ctx, wire.AuditQuery{Missed: true, Limit: maxMissedChanges})
	if apiErr, ok := errors.AsType[*client.Error](err); ok && apiErr.Status == http.StatusForbidden {
		return nil // a right that was just taken away
	}
	all := link{Text: "All in the audit log", URL: pageURL("audit") + "?missed=yes"}
	p := section{Title: "Since you were last here"}
	names := map[string]string{}
	if err == nil {
		names, err = v.subjectNames()
	}
	if err != nil {
		p.Alerts, p.Buttons = []alert{{Level: "notice", Lines: []string{"The audit logs did not answer in time."}}}, []link{all}
		return []section{p}
	}
	if found.Since == "" {
		return nil // the first session
	}
	p.Alerts = missingLogAlerts(found.Missing)
	p.Table = &table{Columns: []string{"When", "Who", "Did", "On"}, Empty: "Nobody else changed anything since " + timeCell(found.Since).Text + "."}
	for i := range found.Records {
		p.Table.Rows = append(p.Table.Rows, auditRow(v, names, &found.Records[i]))
	}
	if found.Next != "" {
		p.Buttons = []link{all}
	}
	return []section{p}
}

// overviewPage answers whether one may go home.
func overviewPage(v *request) (*page, error) {
	o, err := v.api.Overview(v.ctx)
	if err != nil {
		return nil, err
	}
	p := &page{Title: "How things are", Alert: &alert{Level: "good", Lines: []string{o.Summary}}}
	if len(o.Reasons) > 0 {
		trouble := section{Title: "Good to know"}
		if worst := alertLevel(o.Reasons[0].Urgency); worst != "notice" {
			p.Alert.Level, trouble.Title = worst, "Needs a person, the worst first"
		}
		first := o.Reasons[0]
		if first.Detail == o.Summary { // it is said already
			p.Alert.Next, p.Alert.Buttons, o.Reasons, trouble.Title = first.NextStep, v.remedies(first.Code), o.Reasons[1:], "Also"
		}
		for _, r := range o.Reasons {
			trouble.Alerts = append(trouble.Alerts, alert{Level: alertLevel(r.Urgency), Lines: []string{r.Detail}, Next: r.NextStep, Buttons: v.remedies(r.Code)})
		}
		if len(trouble.Alerts) > 0 {
			p.Sections = append(p.Sections, trouble)
		}
	}
	waiting := &table{Columns: []string{"What", "Until", ""}, Empty: "Nothing waits for you."}
	for _, w := range o.Waiting {
		where := linkCell(w.What, "approvals", w.ID)
		if w.Kind == "join" {
			where = cell{Text: "The node " + w.What + " asks to join", URL: pageURL("nodes")}
		}
		waiting.Rows = append(waiting.Rows, []cell{where, timeCell(w.Due), {Buttons: []link{{Text: "Look at it", URL: where.URL, Primary: true}}}})
	}
	p.Sections = append(p.Sections, section{Title: "Waits for you", Table: waiting})
	if v.can(rbac.SearchAudit) {
		p.Sections = append(p.Sections, missedChangesSection(v)...)
	}
	if v.can(rbac.ReadCluster) {
		cluster, err := v.api.Cluster(v.ctx)
		if err != nil {
			return nil, err
		}
		p.Sections = append(p.Sections, section{Title: "Nodes", Table: membersTable(&cluster)}, activitySection(cluster.Activity, time.Now()))
	}
	return p, nil
}
