package evidence

import (
	"bytes"
	_ "embed"
	"html/template"
	"time"

	"cryptoserve/api/wire"
)

const pageName = "report.html"

// requirement maps a compliance requirement to the parts of a pack that address it.
type requirement struct {
	Standard, Where, What string
	Parts                 []string // table names, or "logs" for the signed logs
	Beyond                string   // limits of the evidence
}

const (
	pci            = "PCI DSS 4.0"
	soc2           = "SOC 2"
	signedLogsPart = "logs"
)

var requirements = []requirement{
	{pci, "10.2.1.1", "who had access to card data", []string{tableName},
		"It is programs that encrypt and decrypt. Which person used such a program is in its own log."},
	{pci, "10.2.1.2", "all that administrators did", []string{"changes-people", "changes-applications", "changes-keys", "changes-appliance", "decisions", tableName}, ""},
	{pci, "10.2.1.3", "who had access to audit logs", []string{"log-access"}, "Who read the files on a node's disk is in the log of that machine."},
	{pci, "10.2.1.4", "attempts at access that were invalid", []string{failuresTable}, ""},
	{pci, "10.2.1.5", "changes to accounts, rights and credentials", []string{"changes-people", "changes-applications"}, ""},
	{pci, "10.2.1.6", "audit logs that were begun, started, stopped or paused", []string{signedLogsPart, "log-access"},
		"No setting stops the audit log: a call whose record cannot be written is refused. When a node started and stopped is in the log of its machine."},
	{pci, "10.2.1.7", "system-level objects that were made or deleted", []string{"changes-keys", "changes-applications", "changes-appliance"}, ""},
	{pci, "10.2.2", "in each record who, what, when, from where, on what, and the result", []string{tableName}, ""},
	{pci, "10.3.2, 10.3.4", "audit logs that nobody changes unnoticed", []string{signedLogsPart}, ""},
	{pci, "10.5.1", "audit logs of twelve months", []string{signedLogsPart}, "This pack shows the time that it is of."},
	{pci, "10.4, 10.6, 10.7", "reviews of the logs, clocks that agree, controls that fail and are noticed", nil, ""},
	{"ISO/IEC 27001:2022", "A.8.15", "logs of activities, exceptions and faults, which are kept and protected", []string{signedLogsPart, tableName, failuresTable},
		"How you analyse them is not here."},
	{soc2, "CC6.1 to CC6.3", "who has access to what, and how it was given, changed and taken away: the population to draw samples from",
		[]string{"people", "applications", "approvals", "decisions", "changes-people", "changes-applications"}, ""},
	{soc2, "CC7.2", "events that can be a sign of an attack or a fault", []string{failuresTable, "sign-ins", "changes-appliance", tableName}, "How you watch for them is not here."},
	{"DORA", "Regulation (EU) 2024/1774, article 12", "logs of access, identities and changes, protected against tampering and deletion",
		[]string{signedLogsPart, "sign-ins", failuresTable, "changes-people", "changes-applications", "changes-keys", "changes-appliance"},
		"Capacity, network traffic, physical access, failures of logging and the reference clock are not here."},
	{"NIS2", "Regulation (EU) 2024/2690, annex 3.2", "logs of accounts, rights, sign-ins, access, administration and critical settings",
		[]string{signedLogsPart, "sign-ins", "changes-people", "changes-applications", "changes-appliance", tableName},
		"Network traffic, use of resources, physical access, files on the machines, your reviews and the reference clock are not here."},
}

//go:embed report.html
var pageText string

var pageTemplate = template.Must(template.New(pageName).Funcs(template.FuncMap{
	"time": func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") },
}).Parse(pageText))

// writePage writes report.html, the index page of the pack.
func (p *packer) writePage(verified *Report, who *wire.WhoAmIResponse) error {
	titles := map[string]string{signedLogsPart: "The signed logs"}
	for _, s := range p.tables {
		titles[s.Name] = s.Title
	}
	withheld := uint64(0)
	for _, l := range verified.Logs {
		withheld += l.Withheld
	}
	made := time.Now()
	to := p.manifest.To
	if to.IsZero() || to.After(made) {
		to = made
	}
	var b bytes.Buffer
	err := pageTemplate.Execute(&b, map[string]any{
		"From": p.manifest.From, "To": to, "Made": made, "Who": who, "Verified": verified, "Withheld": withheld,
		"Questions": requirements, "Titles": titles, "Sheets": p.tables,
	})
	if err != nil {
		return err
	}
	return p.dir.write(pageName, b.Bytes())
}
