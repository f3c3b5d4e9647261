package console

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"cryptoserve/api/wire"
)

var unknownCell = stateCell("unknown")

// nodeStatusSections shows what an active member reports about itself.
func nodeStatusSections(v *request, c *wire.Cluster, m *wire.ClusterMember) []section {
	return slices.Concat(nodeFindingsSections(v, nodeHealth(c, m.ID)), []section{
		resourcesSection(m.Process), nodeHSMSection(m), {Title: "Certificates", Table: certificatesTable(c, m.ID)},
		nodeCertificateSection(v, m),
	})
}

func nodeFindingsSections(v *request, health wire.NodeHealth) []section {
	if list := findingsSections(v, health.Findings, nil); list != nil {
		return list
	}
	line := "The node reports no findings."
	if health.State == "" || health.State == wire.HealthUnknown {
		line = "Unknown: the node did not report its findings."
	}
	return []section{{Title: "Warnings", Text: []string{line}}}
}

func resourcesSection(p *wire.NodeProcess) section {
	p = cmp.Or(p, &wire.NodeProcess{})
	uptime := unknownCell
	if p.UptimeSeconds > 0 {
		uptime = text(formatDuration(time.Duration(p.UptimeSeconds) * time.Second))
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
	s := section{Title: "HSM"}
	for i, value := range hsmRow(m)[1:] {
		s.Facts = append(s.Facts, fact{hsmColumns[i+1], value})
	}
	return s
}
