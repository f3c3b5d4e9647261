package wire

import (
	"fmt"
	"strings"
)

// Summary describes the outcome of the change in one line.
func (c *ClusterSettingsChange) Summary() string {
	switch {
	case c.Outcome == "applied":
		return fmt.Sprintf("applied as revision %d", c.Revision)
	case c.Outcome == "unchanged":
		return "nothing to change"
	case c.Outcome == "pending":
		return "approval required; nothing has changed yet"
	case c.Outcome != "planned":
		return c.Outcome
	case c.NeedsApproval:
		return "the change is valid and would require approval; nothing was changed"
	}
	return "the change is valid; nothing was changed"
}

// Notes lists the nodes on which the change does not take effect immediately, and the entries that it leaves out.
func (c *ClusterSettingsChange) Notes() (notes []string) {
	for _, n := range c.Nodes {
		if !n.Checked {
			notes = append(notes, "node "+n.Name+" did not validate the change; check its status when it is back")
		}
		if len(n.Overridden) > 0 {
			notes = append(notes, "node "+n.Name+" keeps its own "+strings.Join(n.Overridden, ", ")+
				"; to use the cluster's, remove this from its configuration file and reload it")
		}
		if len(n.Restart) > 0 {
			notes = append(notes, "node "+n.Name+" needs a restart for "+strings.Join(n.Restart, ", ")+
				"; run 'cryptoserve cluster restart'")
		}
	}
	for _, entry := range c.Skipped {
		notes = append(notes, "not adopted: "+entry)
	}
	return notes
}
