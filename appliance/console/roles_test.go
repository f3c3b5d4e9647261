package console

import "testing"

func TestEveryRoleIsExplained(t *testing.T) {
	for _, role := range allRoleChoices(nil) {
		if role.Help == "" {
			t.Errorf("roleSummaries lacks %s", role.Value)
		}
	}
}
