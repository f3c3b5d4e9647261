package manifest

import (
	"strings"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
)

func TestPolicyThatTrustsDevelopersHasOneNote(t *testing.T) {
	n := newTenant(t)
	const text = "version: 1\npolicies:\n  - {name: web, expression: identity.team == 'web'}\n"
	for _, plan := range []*Plan{n.plan(text), n.apply(text)} {
		if notes := plan.Changes[0].Notes; len(notes) != 1 || !strings.Contains(notes[0], "identity.team") {
			t.Errorf("notes: %q", notes)
		}
	}
}

func TestDepartedUserIsNoApprover(t *testing.T) {
	n := newTenant(t)
	const text = "version: 1\nsettings:\n  approvals:\n    - {act: settings.change, approvers: 1}\n"
	n.plan(text)
	for _, id := range []string{"user_otto", "user_ada"} {
		n.Apply(command.SetUserDeparted{Tenant: enginetest.TenantID, User: id, Departed: true, At: enginetest.Start})
	}
	if _, err := n.tryPlan(n.owner, text); err == nil || !strings.Contains(err.Error(), "the tenant has 1") {
		t.Errorf("got %v, want an error saying that the tenant has 1 approver", err)
	}
}
