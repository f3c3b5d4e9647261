package finding

import (
	"fmt"
	"strings"

	"cryptoserve/engine/expiry"
)

// CheckExpiry returns a notice if credentials or certificates are due for replacement. It gives only counts, because
// unauthenticated callers see it. It names the reporting node if its settings are affected, because files differ by host.
func CheckExpiry(counts expiry.Counts, nodeID string) []Finding {
	var parts []string
	add := func(kind expiry.Kind, noun, place string) {
		n := counts[kind]
		if n > 1 {
			noun += "s"
		}
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s%s", n, noun, place))
		}
	}

	add(expiry.Credential, "credential", "")
	add(expiry.StoredCertificate, "stored certificate", "")
	add(expiry.Setting, "certificate", " in the settings of node "+nodeID)
	if len(parts) == 0 {
		return nil
	}

	return []Finding{{
		"expiry-due", "Expiring soon or recently expired: " + strings.Join(parts, ", ") + ".",
		"For names and dates, run 'cryptoserve status' or open the dashboard as an administrator of the tenant. " +
			"Operators see the affected tenants, and the settings of the node that they connect to.",
	}}
}
