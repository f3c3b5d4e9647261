package console

import (
	"context"
	"errors"
	"net/http"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// addVersionUse adds a key version's callers to its page.
func addVersionUse(v *request, p *page, ver *wire.Version) error {
	version := &profile{noun: "version", records: recordsOf("key_id", ver.KeyID)}
	s, err := v.recentUseSection(version, v.loadRecentUse(version))

	s.Title = "Who used it"
	if v.can(rbac.SearchAudit) {
		s.Buttons = append(s.Buttons, ownerChangesLink(ver))
	}

	p.Sections = append(p.Sections, s)
	return err
}

// ownerChangesLink leads to the changes to a version's key or context. The audit log records a rotation or a new minimum
// version there, and not for each version that it affects.
func ownerChangesLink(ver *wire.Version) link {
	noun, records := "context", recordsOf("context", ver.Context)
	if ver.Key != "" {
		noun, records = "key", recordsOf("object", "key:"+ver.Key)
	}
	return link{Text: "Rotations and other changes to its " + noun, URL: records.url("category", changesCategory)}
}

// neededVersionSections lists the rejected attempts to use key versions that await destruction.
func neededVersionSections(v *request) []section {
	ctx, cancel := context.WithTimeout(v.ctx, optionalCallTimeout)
	defer cancel()

	found, err := v.api.AuditUsage(ctx, wire.AuditUsageQuery{KeyID: "awaiting-destruction", Days: recentUseDays, GroupBy: "key_id"})
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusForbidden {
		return nil
	}
	if err != nil {
		found.Warnings = []string{"the audit logs could not be read"}
	}

	t := &table{Columns: []string{"Key version", "Caller", "Operation", "Rejected", "Last attempt", ""}}
	for i := range found.Usage {
		u := &found.Usage[i]
		if u.Refused == 0 || u.LastRefusedAt < u.LastUsedAt { // the rejections precede the schedule
			continue
		}
		if len(t.Rows) == pageSize {
			t.Note = "'cryptoserve audit usage --key-id awaiting-destruction' lists further attempts."
			break
		}

		t.Rows = append(t.Rows, []cell{
			linkCell(u.KeyID, "versions", u.KeyID), subjectCell(v, map[string]string{u.Subject: u.Name}, u.Subject),
			text(u.Action), countCell(u.Refused), timeCell(u.LastRefusedAt), {Buttons: v.buttons(u.KeyID, "keep-version")},
		})
	}

	s := section{
		Title:  "Attempts to use key versions that await destruction",
		Alerts: incompleteAlerts(v, &wire.AuditResponse{Missing: found.Missing, Warnings: found.Warnings}),
	}
	if len(t.Rows) > 0 {
		s.Table = t
		s.Alerts = append(s.Alerts, alert{Level: "bad", Lines: []string{"These callers cannot read their data until an " +
			"administrator cancels the destruction and lowers any minimum version. Each attempt postpones the erasure to 30 " +
			"days later, unless the destruction was forced or a client deleted the key."}})
	}
	if len(s.Alerts) == 0 {
		return nil
	}
	return []section{s}
}
