package finding

import (
	"strings"

	"cryptoserve/engine/record/clustersettings"
)

// CheckSettings returns the findings for the sections of the cluster settings that a node cannot use, the keys that await
// its restart, and the differences between nodes. They have no values, because every tenant sees them.
func CheckSettings(rejected, pending []string, differences []clustersettings.Difference) (list []Finding) {
	if len(rejected) > 0 {
		list = append(list, Finding{
			"settings-rejected", "This node cannot apply these cluster settings: " + strings.Join(rejected, ", ") + ".",
			"Run 'cryptoserve cluster settings show' for the cause. Correct it, or override the setting in this node's " +
				"configuration file.",
		})
	}
	if len(pending) > 0 {
		list = append(list, Finding{
			"restart-needed", "These cluster settings take effect when the node restarts: " + strings.Join(pending, ", ") + ".",
			"Run 'cryptoserve cluster restart'.",
		})
	}
	var keys []string
	for _, d := range differences {
		if clustersettings.Section(d.Key) != "fips" { // see checkFIPSModes
			keys = append(keys, d.Key)
		}
	}
	if len(keys) > 0 {
		list = append(list, Finding{
			"settings-differ", "Nodes differ in settings that affect clients, so a request can succeed on one and fail on " +
				"another: " + strings.Join(keys, ", ") + ".",
			"Run 'cryptoserve cluster settings show' for each node's value. Store the right one with 'cryptoserve cluster " +
				"settings set KEY=VALUE' or 'adopt NODE', remove the key from the nodes' configuration files, and reload them.",
		})
	}
	return list
}

// StoppedBySettings returns the finding of a node that must not serve without the settings that it cannot apply.
func StoppedBySettings() Finding {
	return Finding{
		"settings-unavailable", "This node serves no applications, because it cannot apply the cluster's FIPS mode or " +
			"the latest cluster settings.",
		"See the node's log or 'cryptoserve cluster settings show' for the cause, and correct it.",
	}
}
