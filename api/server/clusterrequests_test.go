package server_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const (
	listClusterRequests  = "GET " + clusterPath + "/requests"
	rejectClusterRequest = "POST " + clusterPath + `/requests/reject {"request":"<.request>"}`
)

func (f *fixture) pendingRequest() wire.ClusterRequest {
	f.tb.Helper()
	var list wire.ClusterRequests
	body := f.run(listClusterRequests, withToken(sessionToken(bob))).body
	if err := json.Unmarshal(body, &list); err != nil || len(list.Requests) != 1 {
		f.tb.Fatalf("got %s, want one request", body)
	}
	f.vars[".request"] = list.Requests[0].ID
	return list.Requests[0]
}

func (f *fixture) requestDismissal() {
	const backup = "backup_20260101t000000z_0123456789abcdef"
	f.requireTwoOperators()
	f.Apply(command.SetBackupReview{Review: entity.BackupReview{Held: []entity.HeldBackup{{ID: backup, Reason: entity.HoldUnseen}}}})
	f.expectSettings(alice, "POST /api/v1/backups/"+backup+`/dismiss {"reason":"drill"}`, http.StatusForbidden, 0)
	f.pendingRequest()
}

func TestSettingsRequestIsQueuedAndKept(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.requireTwoOperators()
	f.expectSettings(alice, setMetricsToken, http.StatusOK, 0, `"pending"`)
	id := f.pendingRequest().ID
	f.expectSettings(alice, setMetricsToken, http.StatusOK, 0, `"pending"`, id)
	f.expectSettings(bob, changeClusterSettings+`{"set":{"limits.streams":13}}`, http.StatusConflict, 0, id)
	f.expectSettings(bob, "GET /api/v1/overview", http.StatusOK, 0, id)
	f.expectSettings(bob, listClusterRequests, http.StatusOK, 0, id)

	f.Apply(command.SetUserRoles{Tenant: f.State.View().User(bob).Tenant, User: bob, Roles: []entity.Role{entity.Admin}})
	f.expectSettings(bob, listClusterRequests, http.StatusOK, 0, `"requests":[]`)
	f.expectSettings(bob, rejectClusterRequest, http.StatusForbidden, 0)
	f.expectSettings(alice, rejectClusterRequest, http.StatusOK, 0)
	f.expectSettings(alice, listClusterRequests, http.StatusOK, 0, `"requests":[]`)
}

func TestRequesterCorrectsSettingsRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.requireTwoOperators()
	f.expectSettings(alice, setMetricsToken, http.StatusOK, 0, `"pending"`)
	first := f.pendingRequest().ID
	corrected := changeClusterSettings + `{"set":{"limits.streams":13}}`
	f.expectSettings(alice, corrected, http.StatusOK, 0, `"pending"`, "replaces the pending request "+first)
	if f.pendingRequest().ID == first {
		t.Error("the corrected request kept its ID, so an approval of the first would apply it")
	}
	f.expectSettings(bob, corrected, http.StatusOK, 1, `"applied"`)
}
