package console

import (
	"context"
	"errors"
	"net/http"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
)

// levelOf is the level of an alert by the urgency of a reason.
func levelOf(urgency string) string {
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
func (v *visit) remedies(code string) []link {
	page := func(name, path string) []link {
		if !v.may(rights.ReadCluster) {
			return nil
		}
		return []link{{Text: name, To: at(path)}}
	}
	switch code {
	case "backup-late", "backup-failed", "backup-missing", "keys-not-backed-up":
		return v.offer("", "create-backup")
	case "one-operator", "one-owner":
		return v.offer("", "invite-user")
	case "upgrade-not-finalised":
		return v.offer("", "finalise")
	case "access-recovered":
		return v.offer("", "contain-recovery")
	case "certificate-ends":
		return page("Certificates", "certificates")
	case "master-key-missing", "master-key-rotation-stalled":
		return page("Master keys", "master-keys")
	case "clock-untrusted":
		return v.offer("", "confirm-clock")
	case "hsm-unavailable":
		return page("Tokens", "tokens")
	case "no-majority", "no-spare-node", "slow-disk", "clock-skew", "restart-needed", "records-put-back":
		return page("Nodes", "nodes")
	default:
		return nil
	}
}

const (
	// missedRows is how many changes the first page shows, and missedWait how long it waits for them: it has more to say.
	missedRows = 8
	missedWait = 2 * time.Second
)

// missedPart shows what others changed since the person was last here. The page does without it when the audit log does not answer.
func missedPart(v *visit) []part {
	ctx, cancel := context.WithTimeout(v.ctx, missedWait)
	defer cancel()
	found, err := v.api.SearchAudit(ctx, wire.AuditQuery{Missed: true, Limit: missedRows})
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Status == http.StatusForbidden {
		return nil // a right that was just taken away
	}
	all := link{Text: "All in the audit log", To: at("audit") + "?missed=yes"}
	p := part{Title: "Since you were last here"}
	names := map[string]string{}
	if err == nil {
		names, err = v.names()
	}
	if err != nil {
		p.Alerts, p.Acts = []alert{{Level: "notice", Lines: []string{"The audit logs did not answer in time."}}}, []link{all}
		return []part{p}
	}
	if found.Since == "" {
		return nil // the first session
	}
	p.Alerts = missingLogs(found.Missing)
	p.Table = &table{Columns: []string{"When", "Who", "Did", "On"}, Empty: "Nobody else changed anything since " + when(found.Since).Text + "."}
	for i := range found.Records {
		p.Table.Rows = append(p.Table.Rows, deed(v, names, &found.Records[i]))
	}
	if found.Next != "" {
		p.Acts = []link{all}
	}
	return []part{p}
}

// overviewPage answers whether one may go home.
func overviewPage(v *visit) (*page, error) {
	o, err := v.api.Overview(v.ctx)
	if err != nil {
		return nil, err
	}
	p := &page{Title: "How things are", Alert: &alert{Level: "good", Lines: []string{o.Summary}}}
	if len(o.Reasons) > 0 {
		trouble := part{Title: "Good to know"}
		if worst := levelOf(o.Reasons[0].Urgency); worst != "notice" {
			p.Alert.Level, trouble.Title = worst, "Needs a person, the worst first"
		}
		first := o.Reasons[0]
		if first.Detail == o.Summary { // it is said already
			p.Alert.Next, p.Alert.Acts, o.Reasons, trouble.Title = first.NextStep, v.remedies(first.Code), o.Reasons[1:], "Also"
		}
		for _, r := range o.Reasons {
			trouble.Alerts = append(trouble.Alerts, alert{Level: levelOf(r.Urgency), Lines: []string{r.Detail}, Next: r.NextStep, Acts: v.remedies(r.Code)})
		}
		if len(trouble.Alerts) > 0 {
			p.Parts = append(p.Parts, trouble)
		}
	}
	waiting := &table{Columns: []string{"What", "Until", ""}, Empty: "Nothing waits for you."}
	for _, w := range o.Waiting {
		where := to(w.What, "approvals", w.ID)
		if w.Kind == "join" {
			where = cell{Text: "The node " + w.What + " asks to join", To: at("nodes")}
		}
		waiting.Rows = append(waiting.Rows, []cell{where, when(w.Due), {Acts: []link{{Text: "Look at it", To: where.To, Strong: true}}}})
	}
	p.Parts = append(p.Parts, part{Title: "Waits for you", Table: waiting})
	if v.may(rights.SearchAudit) {
		p.Parts = append(p.Parts, missedPart(v)...)
	}
	if v.may(rights.ReadCluster) {
		cluster, err := v.api.Cluster(v.ctx)
		if err != nil {
			return nil, err
		}
		p.Parts = append(p.Parts, part{Title: "Nodes", Table: membersTable(&cluster)}, activityPart(cluster.Activity, time.Now()))
	}
	return p, nil
}
