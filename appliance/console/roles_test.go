package console

import (
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestEveryRoleIsExplained(t *testing.T) {
	testenv.Convention(t)
	for _, role := range allRoleChoices(nil) {
		if role.Help == "" {
			t.Errorf("roleSummaries in roles.go lacks %s", role.Value)
		}
	}
}
