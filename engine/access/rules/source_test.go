package rules

import (
	"strings"
	"testing"

	"cel.dev/cel-go/common/types"

	"cryptoserve/tools/dev/testenv"
)

func TestEveryVariableHasASource(t *testing.T) {
	testenv.Convention(t)
	anonymous := sample()
	anonymous.Identity = Identity{Type: anonymous.Identity.Type}
	for _, v := range variables {
		if v.source < fromAppliance || v.source > fromApplicationName {
			t.Errorf("%s has no source; declare who determines its value", v.name)
		}
		// Developers create applications, so they choose whatever comes from an application's record.
		ofApplication := v.get(sample()).Equal(v.get(anonymous)) != types.True
		if ofApplication != (v.source == fromDeveloper || v.source == fromApplicationName) {
			t.Errorf("%s has the wrong source", v.name)
		}
		rule := v.name + " == " + v.name
		if got := ChangedVariable(rule, sample().Identity, anonymous.Identity); (got == v.name) != ofApplication {
			t.Errorf("%s: the changed variable is %q", rule, got)
		}
	}
}

func TestWarnings(t *testing.T) {
	for rule, want := range map[string]string{
		"identity.team == 'web'":                                "identity.team",
		".identity . team == 'web'":                             "identity.team",
		"['a', 'b'].exists(x, x == identity.environment)":       "identity.environment",
		"identity.team == identity.name || identity.team != ''": "identity.name identity.team",
		"identity.id.startsWith('app_web_')":                    "identity.id",
		"identity.id < 'app_x' && identity.id != ''":            "identity.id",
		"identity.id == 'a' || identity.id in ['b', 'c']":       "",
		"context.name != 'identity.team' // identity.name":      "",
		"algorithm.key_bits >= 256 && data.size < 10":           "",
		"identity.team ==":                                      "",
	} {
		got, names := Warnings(rule), strings.Fields(want)
		if len(got) != len(names) {
			t.Errorf("%s: got %q, want one warning for each of %q", rule, got, names)
			continue
		}
		for i, name := range names {
			if !strings.Contains(got[i], name+",") {
				t.Errorf("%s: %q does not name %s", rule, got[i], name)
			}
		}
	}
}

func TestChangedVariable(t *testing.T) {
	for rule, want := range map[string]string{
		"identity.team == 'web'":    "identity.team",
		".identity . team == 'web'": "identity.team",
		"newer(identity.team)":      "identity.team",
		"identity.name == 'team'":   "",
	} {
		if got := ChangedVariable(rule, Identity{Name: "a"}, Identity{Name: "a", Team: "web"}); got != want {
			t.Errorf("%s: got %q, want %q", rule, got, want)
		}
	}
}
