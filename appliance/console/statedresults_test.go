package console

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/api/grantspec"
	"cryptoserve/api/wire"
)

// answering makes the fake API call respond before each write to a path.
func (s *procedureSite) answering(name string, respond func(body map[string]any) any) {
	api := func(w http.ResponseWriter, r *http.Request) {
		if isWrite(r) && strings.HasSuffix(r.URL.Path, "/"+name) {
			var body map[string]any
			if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
				s.t.Error(err)
			}
			s.responses[name] = respond(body)
			defer delete(s.responses, name)
		}
		s.serveAPI(w, r)
	}
	s.console = visitWith(s.t, api, "/").console
}

func TestPasswordChangeNamesClusterItems(t *testing.T) {
	s := newProcedureSite(t)
	for _, item := range []string{"join invitations", "cluster settings", "cluster requests", "are denied"} {
		s.open(operationPath+"change-password/", nil, item)
	}
}

func TestCanceledRequestNamesTheProviderLogout(t *testing.T) {
	if got := cancellationAlert(&wire.Approval{State: "cancelled"}).Lines[0]; !strings.Contains(got, "identity provider") {
		t.Errorf("got %q", got)
	}
}

func TestSettingsAsYAMLStateEffectsFirst(t *testing.T) {
	const edit, effect = "change-cluster-settings/", "Users are logged out."
	s := newProcedureSite(t)
	saved := 0
	s.answering("settings", func(body map[string]any) any {
		if body["dry_run"] == true {
			return wire.ClusterSettingsChange{Outcome: "planned", Effects: []string{effect}}
		}
		saved++
		return wire.ClusterSettingsChange{Outcome: "applied"}
	})

	form := s.plan(s.run(edit, effect, settingsField, "limits.streams: 300", warningsField, "yes"))
	if saved != 0 {
		t.Fatal("the change was saved before its effects were shown")
	}

	form.Set(settingsField, "limits.streams: 300")
	s.open(operationPath+edit, form, "Applied as revision")
}

func TestRecoveryIncidentRunsThePlanThatWasShown(t *testing.T) {
	const operation = "contain-recovery/"
	s := newProcedureSite(t)
	previews := 0
	var executed any
	s.answering("recovery", func(body map[string]any) any {
		executed = body["plan"]
		previews++
		return wire.IncidentPlan{Plan: strconv.Itoa(previews), Ends: []wire.IncidentItem{{What: "the sessions"}}}
	})
	form := s.plan(s.run(operation, "Preview:", "who", "eve"))
	form.Set("who", "eve")

	previews = 0
	s.open(operationPath+operation, form, "Incident response report")
	if executed != "1" {
		t.Errorf("executed plan %v, want the first, which was compared with the form", executed)
	}
}

func TestNewVersionOfADisabledContextIsUnusable(t *testing.T) {
	const want = "It is unusable (the context is disabled)."
	var c wire.ContextDetail
	c.KeyID, c.Usability = "k2", &wire.Usability{Reason: "the context is disabled"}
	if got := changedContextOutcome(&wire.ContextDetail{}, &c).notice.Text; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	s := newProcedureSite(t)
	s.responses["bills"] = c
	s.run("rotate-context/bills", want, "confirm", "bills")
}

func TestListedStatesFollowUsability(t *testing.T) {
	s := newProcedureSite(t)
	disabled := &wire.Usability{Cause: "key-disabled"}
	s.responses["inventory"] = map[string]any{"keys": []wire.InventoryKey{{State: "suspended", Usability: disabled}}}
	s.open(pageURL("inventory"), nil, ">disabled<")

	s.responses["key-usage"] = map[string]any{"versions": []wire.Version{{State: "active", Usability: disabled}}}
	s.find(s.open(pageURL("old-keys"), nil, ""), `(quiet)[^>]*>active<`)
}

func TestGrantNoticeReportsPermissionsAndBudget(t *testing.T) {
	before := []grantspec.Spec{{Name: "bills", Encrypt: true}}
	after := []grantspec.Spec{{Name: "bills", Decrypt: true, Budget: &wire.GrantBudget{Records: 10, Seconds: 60}}}

	got := grantOutcome("bills", before, after).notice.Text
	if !strings.Contains(got, "allows: decrypt") || !strings.Contains(got, "10 records") {
		t.Errorf("got %q, want the permissions and the budget", got)
	}
}

func TestUsageStaysInUTC(t *testing.T) {
	newProcedureSite(t).open(pageURL("usage"), nil, " data-utc")
}
