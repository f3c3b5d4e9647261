package finding

import "strings"

// CheckQuotas returns a finding for the settings of the quotas that are nearly full. It names no tenant and no amount,
// because unauthenticated callers see it.
func CheckQuotas(nearlyFull []string) []Finding {
	if len(nearlyFull) == 0 {
		return nil
	}
	return []Finding{{
		"quota-nearly-full", "These quotas are at least 80% full: " + strings.Join(nearlyFull, ", ") + ".",
		"Run 'cryptoserve cluster settings show' for the usage and the tenant. Have unused records deleted, or raise the " +
			"quota with 'cryptoserve cluster settings set KEY=VALUE'.",
	}}
}
