package console

import (
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func TestRoleHintDependsOnPermissions(t *testing.T) {
	denied := &client.Error{Status: http.StatusForbidden, Detail: "denied"}
	for action, wantLines := range map[rbac.Action]int{rbac.SealNode: 2, rbac.RemoveMember: 3} {
		v := &request{user: &wire.WhoAmIResponse{Actions: []string{string(rbac.SealNode)}}, permission: action}
		if got := v.errorLines(denied); len(got) != wantLines {
			t.Errorf("%s: got %q, want %d lines", action, got, wantLines)
		}
	}
}

func TestRecommendationIsNotShownAsInUse(t *testing.T) {
	const inUse, recommended = "AES-256-GCM", "X25519MLKEM768"
	d := &wire.Derived{Algorithm: recommended, Detail: wire.DerivedDetail{Summary: recommended + " protects the data"}}
	s := recommendationSection(inUse, d)
	if len(s.Text) != 0 || len(s.Alerts) != 1 || !strings.Contains(s.Alerts[0].Lines[0], recommended) || !strings.Contains(s.Alerts[0].Next, inUse) {
		t.Errorf("different algorithms: %+v", s)
	}
	if s := recommendationSection(recommended, d); len(s.Alerts) != 0 {
		t.Errorf("same algorithm: %+v", s)
	}
}

func TestApprovalDetailsSpellDurations(t *testing.T) {
	for detail, want := range map[string]string{
		"waiting period: 168h0m0s after the final approval": "Waiting period: 7 days after the final approval.",
		"period: 49h1m30s": "Period: 2 days 1 hour 1 minute 30 seconds.",
		"period: 5m0s":     "Period: 5 minutes.",
		"period: 1m0.5s":   "Period: 1m0.5s.",
		"period: 1ms":      "Period: 1ms.",
	} {
		if got := approvalDetails(&wire.Approval{Details: []string{detail}}); len(got) != 1 || got[0] != want {
			t.Errorf("%q: got %q, want %q", detail, got, want)
		}
	}
}
