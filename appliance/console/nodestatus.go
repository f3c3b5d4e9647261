package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

var unknownCell = stateCell("unknown")

// nodeStatusSections shows what an active member reports about itself.
func nodeStatusSections(v *request, c *wire.Cluster, m *wire.ClusterMember) []section {
	return slices.Concat(nodeFindingsSections(v, c, m.ID), []section{
		resourcesSection(m.Process), nodeHSMSection(m), {Title: "Certificates", Table: certificatesTable(c, m.ID)},
		nodeCertificateSection(v, m),
	})
}

// nodeFindingsSections lists a node's findings, and then the cluster's problems. Those can concern the node too, as a
// slow disk or a skewed clock does.
func nodeFindingsSections(v *request, c *wire.Cluster, id string) []section {
	health := nodeHealth(c, id)
	list := findingsSections(v, slices.Concat(health.Findings, clusterProblems(c)), nil)
	if list == nil {
		list = []section{{Title: "Warnings", Text: []string{"The node reports no findings."}}}
	}

	reported := health.State != "" && health.State != wire.HealthUnknown
	if !reported && len(health.Findings) == 0 {
		list[0].Text = []string{"Unknown: the node did not report its findings."}
	}
	return list
}

// clusterProblems returns the cluster-wide findings that are more urgent than a notice, labeled as the cluster's.
func clusterProblems(c *wire.Cluster) (list []wire.Reason) {
	if c.Health == nil {
		return nil
	}

	for _, r := range c.Health.Findings {
		if r.Urgency != "notice" {
			r.Detail = "Cluster: " + r.Detail
			list = append(list, r)
		}
	}
	return list
}

// missingReportAlerts names the members that are missing from a section that combines the nodes' reports.
func missingReportAlerts(c *wire.Cluster) []alert {
	var names []string
	for _, m := range activeMembers(c) {
		if m.Token == nil { // every report has the HSM's status
			names = append(names, m.Name)
		}
	}

	if len(names) == 0 {
		return nil
	}
	return []alert{{Level: "warn", Lines: []string{"Incomplete: " + strings.Join(names, ", ") + " did not report."}}}
}

func resourcesSection(p *wire.NodeProcess) section {
	p = cmp.Or(p, &wire.NodeProcess{})
	uptime := unknownCell
	if p.UptimeSeconds > 0 {
		uptime = text(userfile.RoundedDuration(time.Duration(p.UptimeSeconds) * time.Second))
	}
	return section{Title: "Resources", Facts: []fact{
		{"Uptime", uptime}, {"Data disk", capacityCell(p.DataDisk)}, {"Audit disk", capacityCell(p.AuditDisk)},
		{"Memory (live heap)", capacityCell(p.Memory)},
	}}
}

func capacityCell(c *wire.Capacity) cell {
	if c == nil || c.TotalBytes <= 0 {
		return unknownCell
	}
	return text(fmt.Sprintf("%s of %s used (%.0f%%)", sizeCell(c.UsedBytes).Text, sizeCell(c.TotalBytes).Text,
		100*float64(c.UsedBytes)/float64(c.TotalBytes)))
}

func nodeHSMSection(m *wire.ClusterMember) section {
	if m.Token == nil {
		return section{Title: "HSM", Facts: []fact{{"Status", unknownCell}}}
	}
	s := section{Title: "HSM", Fold: unsupportedAlgorithms(m)}
	for i, value := range hsmRow(m)[1:] {
		s.Facts = append(s.Facts, fact{hsmColumns[i+1], value})
	}
	return s
}
