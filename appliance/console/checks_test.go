package console

import (
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func TestASettingsPreviewShowsItsWorstCheck(t *testing.T) {
	for results, want := range map[string]struct{ level, text string }{
		"passed":             {"notice", "is valid"},
		"passed not-checked": {"warn", "Not checked: audit.sinks[a] on node n: cause"},
		"failed not-checked": {"bad", "Check failed: audit.sinks[a] on node n: cause"},
	} {
		node := wire.NodeSettingsCheck{Name: "n", Checked: true}
		for result := range strings.FieldsSeq(results) {
			node.Probes = append(node.Probes, wire.SettingProbe{Setting: "audit.sinks[a]", Result: result, Detail: "cause"})
		}
		change := wire.ClusterSettingsChange{Outcome: "planned", Nodes: []wire.NodeSettingsCheck{node}}
		got, err := settingsOutcome(change, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got.preview.Level != want.level || !strings.Contains(strings.Join(got.preview.Lines, " "), want.text) {
			t.Errorf("%s: got %+v, want %+v", results, got.preview, want)
		}
	}
}

func TestTheSetupReviewShowsWarnings(t *testing.T) {
	notes := []wire.AnswerNote{{Answer: "audit.sinks[a]", Detail: "The check failed.", Warning: true}}
	p := reviewForm(&setupSession{checked: &checkedAnswers{notes: notes}}, nil)
	if p.Alert == nil || strings.Contains(p.Lead, "valid") {
		t.Errorf("got %q and %+v, want an alert instead of \"valid\"", p.Lead, p.Alert)
	}
}

func TestTheWizardShowsARejectedInvitation(t *testing.T) {
	why := answersAlert(nil, &client.Error{Status: http.StatusUnauthorized, Detail: "the invitation was used"})
	if why == nil || !strings.Contains(why.Lines[0], "invitation was used") {
		t.Errorf("got %+v, want the cause", why)
	}
}
