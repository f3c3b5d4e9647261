package credential

import (
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestEveryKindDeclaresHowItExpires(t *testing.T) {
	testenv.Convention(t)
	for _, k := range Kinds {
		rule := expiryRules[k]
		announced := rule.term != nil && rule.noun != ""
		if exempt := rule.exempt != ""; announced == exempt {
			t.Errorf("%s: want either a term and a noun or an exemption in expiryRules, in terms.go", k.Name)
		}
	}
}
