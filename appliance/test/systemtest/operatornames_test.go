//go:build !race

package systemtest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/apitest"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// TestOperatorSeesNoTenantNames gives everything in two tenants a recognizable name, and looks for those names in every
// read, preview and backup report that the operator role allows. The operator's own tenant has withdrawn the access.
func TestOperatorSeesNoTenantNames(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "config.yaml")
	noError(t, os.WriteFile(config, fmt.Appendf(nil, "{version: 1, backup: {targets: [{name: here, directory: %s}]}}", t.TempDir()), 0o600))
	d := dev(t, filepath.Join(dir, "D"), "--audit", "relaxed", "--config", config)
	owner := d.as("owner.token")
	blue := d.with(acceptInvitation(t, d, postCreated[wire.InvitedTenant](owner, "/api/v1/tenants", wire.CreateTenantRequest{Name: "blue"}).InvitationCode, "walk-owner"))
	token := acceptInvitation(t, d, postCreated[wire.InvitationResponse](owner, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{"operator"}}).Code, "otto")
	operator := d.with(token)
	backup := postCreated[wire.BackupRun](owner, "/api/v1/backups", wire.CreateBackupRequest{}).Backup
	for _, c := range []*caller{owner, blue} {
		postCreated[wire.Context](c, "/api/v1/contexts", wire.CreateContextRequest{Name: "walk-" + tenantOf(c)})
		createResources(t, c)
		postCreated[wire.AuditHold](c, "/api/v1/audit/holds", wire.SetAuditHoldRequest{Name: "walk-case", Reason: "walk-reason", From: "2026-01-01T00:00:00Z"})
		app := postCreated[wire.IssuedApplication](c, "/api/v1/applications", wire.CreateApplicationRequest{Name: "walk-curious"})
		d.with(app.AccessToken).do(http.MethodGet, "/api/v1/cluster", nil) // a denied appliance-level action
	}
	planted := regexp.MustCompile(`.{0,60}walk-.{0,40}`)
	search := func() []byte { _, _, body := operator.do(http.MethodGet, "/api/v1/audit?limit=1000", nil); return body }
	if body := string(search()); !strings.Contains(body, "walk-default") || strings.Contains(body, "walk-blue") {
		t.Error("by default, an operator must see the records of the home tenant and of no other")
	}
	settings := requestOK[wire.Settings](owner, http.MethodGet, "/api/v1/settings", nil)
	for _, scope := range []string{"appliance", ""} { // an older client omits the field
		settings.OperatorAuditScope = scope
		settings.Revision = requestOK[wire.Settings](owner, http.MethodPut, "/api/v1/settings", settings).Revision
	}
	if !strings.Contains(string(search()), `"tenant.create"`) {
		t.Error("the operator lost the appliance-level records")
	}

	if resp, text := browse(t, d, token).open("/console/usage", nil); resp.StatusCode != http.StatusOK ||
		!strings.Contains(text, "operations of all tenants") || planted.MatchString(text) {
		t.Errorf("the console's usage page must fall back to the totals: %s: %s", resp.Status, text)
	}

	try := func(method, path string, body any) int {
		t.Helper()
		status, _, text := operator.do(method, path, body)
		if found := planted.Find(text); found != nil {
			t.Errorf("%s %s %v reveals: %s", method, path, body, found)
		}
		return status
	}
	document, err := apitest.Load()
	noError(t, err)
	node := requestOK[wire.AuditLogsResponse](operator, http.MethodGet, "/api/v1/audit/logs", nil).Logs[0].Node
	for _, op := range document.Operations() {
		if op.Method == http.MethodGet && !strings.Contains(op.Path, "{") && slices.Contains(op.Roles, "operator") {
			try(op.Method, op.Path, nil)
		}
	}
	for path, want := range map[string]int{
		"/api/v1/audit?limit=1000": http.StatusOK, "/api/v1/audit/lines?node=" + node: http.StatusOK,
		"/api/v1/audit/usage?tenants=true": http.StatusOK, "/api/v1/audit/usage": http.StatusForbidden,
		"/api/v1/audit?context=user-pii": http.StatusBadRequest,
	} {
		if status := try(http.MethodGet, path, nil); status != want {
			t.Errorf("%s: status %d, want %d", path, status, want)
		}
	}
	for _, action := range rbac.Actions(entity.Operator) {
		for _, target := range []string{"", "blue", "default", backup, node, "1"} {
			if action.Confirmation() != rbac.NoConfirm {
				try(http.MethodPost, "/api/v1/plan", wire.ActRequest{Act: string(action), Target: target})
			}
		}
	}
	settings.OperatorAuditScope = "tenant"
	for _, step := range []struct {
		method, path string
		body         any
		want         int
	}{
		{http.MethodPut, "/api/v1/settings", settings, http.StatusForbidden},
		{http.MethodPost, "/api/v1/backups/" + backup + "/rehearse", struct{}{}, http.StatusOK},
		{http.MethodPost, "/api/v1/backups/" + backup + "/restore", wire.RestoreBackupRequest{Reason: "test"}, http.StatusConflict},
		{http.MethodPost, "/api/v1/backups", struct{}{}, http.StatusCreated},
		{http.MethodGet, "/api/v1/backups", nil, http.StatusOK},
	} {
		if status := try(step.method, step.path, step.body); status != step.want {
			t.Errorf("%s %s: status %d, want %d", step.method, step.path, status, step.want)
		}
	}
}
