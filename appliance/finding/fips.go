package finding

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"cryptoserve/engine/service/membership"
)

// CheckFIPS returns a finding if this node's FIPS settings block users, contexts or keys. The argument counts them by
// kind. The finding names none of them, because every tenant sees it.
func CheckFIPS(blocked map[string]int) []Finding {
	if len(blocked) == 0 {
		return nil
	}
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(blocked)) {
		counts = append(counts, fmt.Sprintf("%s: %d", kind, blocked[kind]))
	}
	return []Finding{{
		"fips-blocked", "This node's FIPS mode blocks logins or keys that are in service (" + strings.Join(counts, ", ") + ").",
		"Run 'cryptoserve fips check' for the names and fixes. To restore service first, set fips.mode to preferred " +
			"and restart the node. Its configuration file or FIPS_MODE overrides the cluster's mode; see runbooks/enable-fips.md.",
	}}
}

// checkFIPSModes returns a finding if the nodes run in different FIPS modes.
func checkFIPSModes(s *membership.ClusterStatus) []Finding {
	for _, n := range s.Notices {
		if n.Code == membership.FIPSMismatch {
			return []Finding{{n.Code, n.Detail, n.NextStep}}
		}
	}
	return nil
}
