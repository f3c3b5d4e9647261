package wire

import (
	"fmt"
	"slices"
	"strings"
)

// Summary describes the outcome of the change in one line. It calls a change valid only if every check passed.
func (c *ClusterSettingsChange) Summary() string {
	verdict, suffix := "the change is valid", ""
	switch {
	case len(c.FailedChecks()) > 0:
		verdict, suffix = "the change failed a check", "; a check failed"
	case len(c.SkippedChecks()) > 0 || slices.ContainsFunc(c.Nodes, func(n NodeSettingsCheck) bool { return !n.Checked }):
		verdict, suffix = "the change was not fully checked", "; not fully checked"
	}
	switch {
	case c.Outcome == "applied":
		return fmt.Sprintf("applied as revision %d%s", c.Revision, suffix)
	case c.Outcome == "unchanged":
		return "nothing to change"
	case c.Outcome == "pending":
		return "approval required; nothing has changed yet" + suffix
	case c.Outcome != "planned":
		return c.Outcome
	case c.NeedsApproval:
		return verdict + " and would require approval; nothing was changed"
	}
	return verdict + "; nothing was changed"
}

// FailedChecks describes each server that a node could not use, with the cause.
func (c *ClusterSettingsChange) FailedChecks() []string {
	return c.describeProbes(func(result string) bool { return result == "failed" })
}

// SkippedChecks describes each server that a node did not check, with the reason.
func (c *ClusterSettingsChange) SkippedChecks() []string {
	return c.describeProbes(func(result string) bool { return result != "failed" && result != "passed" })
}

func (c *ClusterSettingsChange) describeProbes(selected func(result string) bool) (lines []string) {
	for _, n := range c.Nodes {
		for _, p := range n.Probes {
			if selected(p.Result) {
				lines = append(lines, p.Setting+" on node "+n.Name+": "+p.Detail)
			}
		}
	}
	return lines
}

// OpenRisks returns the risks of a previewed change. Those of any other outcome were already accepted.
func (c *ClusterSettingsChange) OpenRisks() []string {
	if c.Outcome != "planned" {
		return nil
	}
	return c.Risks
}

// OtherEffects returns the effects that are not among the warnings.
func (c *ClusterSettingsChange) OtherEffects() []string {
	return slices.DeleteFunc(slices.Clone(c.Effects), func(e string) bool { return slices.Contains(c.Warnings, e) })
}

// Notes lists the nodes on which the change does not take effect immediately, and the entries that it leaves out.
func (c *ClusterSettingsChange) Notes() (notes []string) {
	for _, n := range c.Nodes {
		if !n.Checked {
			notes = append(notes, "node "+n.Name+" did not validate the change; check its status when it is back")
		}
		if len(n.Overridden) > 0 {
			note := "node " + n.Name + " keeps its own " + strings.Join(n.Overridden, ", ") +
				"; to use the cluster's, remove this from its configuration file and reload it"
			if slices.Contains(n.Overridden, "fips.mode") {
				note += ", and start it without the variable FIPS_MODE"
			}
			notes = append(notes, note)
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
