package console

import (
	"fmt"
	"net/http"
	"slices"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

const (
	hideChecklistPath = basePath + "/hide-checklist"
	// checklistCookie holds the ID of the tenant whose checklist the user has hidden.
	checklistCookie = "checklist"
)

// checklistItem is one step of the dashboard's checklist. Detail reports what was checked.
type checklistItem struct {
	Name, Detail string
	Done         bool
	Buttons      []link
}

// checklist returns the setup steps that the user may perform, or nil if all are done. It omits a step that could not
// be checked: backups and cluster are nil if they could not be read.
func (v *request) checklist(backups *wire.Backups, cluster *wire.Cluster) []checklistItem {
	if c, err := v.r.Cookie(checklistCookie); err == nil && c.Value == v.user.TenantID {
		return nil
	}
	items := slices.Concat(v.backupStep(backups), v.monitoringStep(cluster), v.applicationStep())
	if !slices.ContainsFunc(items, func(i checklistItem) bool { return !i.Done }) {
		return nil
	}
	return items
}

func (v *request) backupStep(b *wire.Backups) []checklistItem {
	if b == nil || !v.can(rbac.SetBackupSchedule) {
		return nil
	}
	item := checklistItem{Name: "Set up backups"}
	switch {
	case b.Schedule == nil || b.Schedule.EveryMinutes == 0:
		item.Detail, item.Buttons = "No backups are scheduled.", v.buttons("", "backup-schedule")
	case slices.ContainsFunc(b.Backups, func(one wire.Backup) bool { return one.Problem == "" }),
		slices.ContainsFunc(b.Runs, func(r wire.BackupRun) bool { return r.Kind == "backup" && r.State == "done" }): // on any node
		item.Done, item.Detail = true, "A backup was created, and backups are scheduled "+formatInterval(b.Schedule.EveryMinutes)+"."
	default:
		item.Detail, item.Buttons = "Backups are scheduled, but none was found.", v.buttons("", "create-backup")
	}
	return []checklistItem{item}
}

// monitoringStep is done if any node has been scraped, so that a rolling restart does not reopen the checklist.
func (v *request) monitoringStep(c *wire.Cluster) []checklistItem {
	if c == nil || !v.can(rbac.ChangeClusterSettings) {
		return nil
	}
	nodes := activeMembers(c)
	scraped := 0
	for _, m := range nodes {
		if m.Process != nil && m.Process.Scraped {
			scraped++
		}
	}
	return []checklistItem{{
		Name: "Connect monitoring", Done: scraped > 0, Buttons: []link{{Text: "Set up monitoring", URL: pageURL("monitoring")}},
		Detail: fmt.Sprintf("%d of %s reported a metrics scrape since startup.", scraped, plural(len(nodes), "node")),
	}}
}

func (v *request) applicationStep() []checklistItem {
	if !v.can(rbac.ListApplications) || !v.can(rbac.CreateApplication) {
		return nil
	}
	item := checklistItem{
		Name: "Create the first application", Detail: "This tenant has no applications.", Buttons: v.buttons("", "create-application"),
	}
	for _, err := range v.api.AllApplications(v.ctx, &client.Page{Limit: 1}) {
		if err != nil {
			return nil
		}
		item.Done, item.Detail = true, "This tenant has an application."
	}
	return []checklistItem{item}
}

// hideChecklist hides the checklist in this browser, for sites that monitor or back up by other means.
func hideChecklist(v *request) (*page, error) {
	v.setPreference(checklistCookie, v.user.TenantID)
	http.Redirect(v.w, v.r, basePath+"/", http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the response has been written
}
