package credential

import "testing"

func TestEveryKindDeclaresHowItExpires(t *testing.T) {
	for _, k := range Kinds {
		rule := expiryRules[k]
		announced := rule.term != nil && rule.noun != ""
		if exempt := rule.exempt != ""; announced == exempt {
			t.Errorf("%s: want either a term and a noun or an exemption in expiryRules", k.Name)
		}
	}
}
