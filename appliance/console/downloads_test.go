package console

import (
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"cryptoserve/engine/access/quota"
)

func TestInvariant11NoTenantHoldsAllEvidenceSlots(t *testing.T) {
	c := consoleOver(t, http.NotFound)
	inProgress, err := os.MkdirTemp(c.scratch, "")
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ tenant, role, rejection string }{
		{"a", "auditor", ""}, {"a", "auditor", "for your tenant"}, {"a", "owner", "for your tenant"},
		{"b", "auditor", ""}, {"c", "admin", ""}, {"d", "owner", "too many"}, {"a", "operator", ""},
	} {
		v := auditorRequest(t, c, string(rune('A'+i)), "/")
		v.user.TenantID, v.user.User.Roles = step.tenant, []string{step.role}
		out, _ := downloadEvidence(v, "", formValues{url.Values{"from": {"2026-01-01"}}}) // the API has no records
		rejection := ""
		if out.preview != nil && strings.Contains(out.preview.Lines[0], "is creating") {
			rejection = out.preview.Lines[0]
		}
		if !strings.Contains(rejection, step.rejection) || step.rejection == "" && rejection != "" {
			t.Fatalf("got %q, want %+v", rejection, step)
		}
		// The user's next download stalls.
		if err := c.packs.Acquire(new(quota.Hold), v.packCaller(), 1); err != nil && rejection == "" {
			t.Fatalf("%+v: the failed download kept its slot: %v", step, err)
		}
	}
	if left, err := os.ReadDir(c.scratch); err != nil || len(left) != 1 {
		t.Errorf("got %v, %v, want only %s", left, err, inProgress)
	}
}
