package console

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func TestChecklist(t *testing.T) {
	const none, one = `{"applications":[]}`, `{"applications":[{"name":"shop"}]}`
	daily, scraped := &wire.BackupSchedule{EveryMinutes: 1440}, healthyCluster()
	scraped.Members[0].Process = &wire.NodeProcess{Scraped: true}
	for name, tt := range map[string]struct {
		backups            *wire.Backups
		cluster            *wire.Cluster
		applications, want string
	}{
		"new":         {&wire.Backups{}, healthyCluster(), none, "do/backup-schedule/ monitoring do/create-application/"},
		"unscheduled": {&wire.Backups{Backups: []wire.Backup{{}}}, scraped, one, "do/backup-schedule/ done done"},
		"damaged":     {&wire.Backups{Schedule: daily, Backups: []wire.Backup{{Problem: "x"}}}, scraped, one, "do/create-backup/ done done"},
		"complete":    {&wire.Backups{Schedule: daily, Backups: []wire.Backup{{}}}, scraped, one, ""},
		"other node":  {&wire.Backups{Schedule: daily, Runs: []wire.BackupRun{{Kind: "backup", State: "done"}}}, scraped, one, ""},
		"unreadable":  {nil, nil, "invalid", ""},
	} {
		api := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, tt.applications)
		}
		var got []string
		for _, item := range visitWith(t, api, "/", rbac.All()...).checklist(tt.backups, tt.cluster) {
			if item.Done {
				got = append(got, "done")
			} else {
				got = append(got, strings.TrimPrefix(item.Buttons[0].URL, "/console/"))
			}
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
		if items := visitWith(t, api, "/", rbac.ListApplications).checklist(tt.backups, tt.cluster); items != nil {
			t.Errorf("%s: a reader sees %+v", name, items)
		}
	}
}
