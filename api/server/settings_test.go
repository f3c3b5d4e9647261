package server_test

import (
	"net/http"
	"testing"

	"cryptoserve/engine/record/entity"
)

const (
	approvalPath   = "/api/v1/approvals/<.id>"
	changeSettings = `PUT /api/v1/settings {"address_rate":{"per_second":100,"burst":2000},` +
		`"subject_rate":{"per_second":300,"burst":4000},"context_rate":{"per_second":500,"burst":6000},` +
		`"decrypt_budget":{"records":7,"bytes":8,"seconds":9},"approvals":[{"act":"settings.change","approvers":1}],` +
		`"destroy_wait_days":10,"revision":1,"passkey_roles":["developer"],"reason":"why"}`
)

var settingsOperations = map[string]operation{
	"readSettings":   {setup: []string{changeSettings}, request: "GET /api/v1/settings"},
	"changeSettings": {request: changeSettings, then: []string{"GET /api/v1/settings"}},
	"listApprovals":  {prepare: (*fixture).requestApproval, request: "GET /api/v1/approvals"},
	"readApproval":   {prepare: (*fixture).requestApproval, request: "GET " + approvalPath},
	"approve": {
		prepare: (*fixture).requestApproval, request: "POST " + approvalPath + `/approve {"reason":"yes"}`,
		token: sessionToken(bob), then: []string{"GET " + oldVersionPath},
	},
	"reject": {
		prepare: (*fixture).requestApproval, request: "POST " + approvalPath + `/reject {"reason":"no"}`,
		token: sessionToken(bob),
	},
	"cancelApproval": {prepare: (*fixture).requestApproval, request: "POST " + approvalPath + "/cancel {}"},
}

// requestApproval makes alice ask for the destruction of a key version.
func (f *fixture) requestApproval() {
	f.requireApproval(entity.ActionDestroyKey)
	f.mustRun(destroyVersion)
}

// TestSettingsWithoutApproval checks that a change that needs no approval returns the new settings.
func TestSettingsWithoutApproval(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const unlimited = `{"address_rate":{"per_second":0,"burst":0},"subject_rate":{"per_second":0,"burst":0},` +
		`"context_rate":{"per_second":0,"burst":0},"approvals":[],"destroy_wait_days":8,"revision":`
	if a := f.run("PUT /api/v1/settings " + unlimited + "1}"); a.StatusCode != http.StatusOK ||
		string(a.body) != unlimited+"2}" {
		t.Errorf("got %s: %s, want 200 with %s", a.Status, a.body, unlimited+"2}")
	}
}
