package console

import (
	"slices"
	"time"

	"cryptoserve/api/procedure"
	"cryptoserve/engine/access/rbac"
)

// maxFIPSIssues limits the rows of a report, which can have 5000 issues.
const maxFIPSIssues = 500

// fipsVerdict summarizes a check's result, with the next step for a node in the given FIPS mode.
func fipsVerdict(result, mode string) *alert {
	enabled := mode == "enabled"
	switch {
	case result == "ready" && enabled:
		return &alert{Level: "good", Lines: []string{"FIPS mode is enabled, and blocks nothing that was checked."}}
	case result == "ready":
		return &alert{
			Level: "good", Lines: []string{"Nothing that was checked would stop working."},
			Next: "Set fips.mode to enabled. Restart one node, watch your clients, then restart the others.",
		}
	case result == "blocked" && enabled:
		return &alert{
			Level: "bad", Lines: []string{"FIPS mode is enabled, but the check found problems."},
			Next: "Apply the fixes and run the check again. To restore service first, set fips.mode to preferred and " +
				"restart the nodes.",
		}
	case result == "blocked":
		return &alert{Level: "bad", Lines: []string{"Not ready for FIPS mode."}, Next: "Apply the fixes and run the check again."}
	default:
		return &alert{Level: "warn", Lines: []string{"The check found no problem, but could not be completed."}}
	}
}

// fipsCheckPage runs the check only on request, because every node then connects to its TLS servers.
func fipsCheckPage(v *request) (*page, error) {
	p := v.procedurePage("fips")
	periods := map[string]time.Duration{"week": procedure.FIPSPeriod, "day": 24 * time.Hour, "hour": time.Hour}
	since, validatedOnly := v.query("since"), v.query("validated-only") != ""
	p.Sections = []section{{Form: &formSpec{Get: true, Button: "Run check", Fields: []field{
		{
			Name: "since", Label: "Traffic of the last", Kind: selectField,
			Choices: choices([]string{since}, "week", "day", "hour"),
		},
		{
			Name: "validated-only", Label: "Also check for fips.validated_only", Kind: checkboxField,
			Value: checkboxValue(validatedOnly),
		},
	}}}}
	cli := section{Code: exampleCommand("cryptoserve fips check")}
	if periods[since] == 0 {
		p.Sections = append(p.Sections, cli)
		return p, nil
	}
	report, err := v.api.CheckFIPS(v.ctx, validatedOnly, time.Now().Add(-periods[since]))
	if err != nil {
		return nil, err
	}
	status, err := v.api.FIPS(v.ctx)
	if err != nil {
		return nil, err
	}

	if more := len(report.Issues) - maxFIPSIssues; more > 0 {
		report.Issues, report.Omitted = report.Issues[:maxFIPSIssues], report.Omitted+more
	}
	t := &table{Columns: []string{"Type", "Finding", "Fix"}, Empty: "No findings."}
	unchecked := section{Title: "Not checked"}
	for _, what := range report.NotChecked {
		unchecked.Text = append(unchecked.Text, sentence(what))
	}
	report.NotChecked = nil
	for _, f := range procedure.FIPSFindings(&report, "this check") {
		t.Rows = append(t.Rows, []cell{text(f.Kind), text(f.Problem), text(sentence(f.Fix))})
	}
	p.Alert = fipsVerdict(report.Result, status.Mode)
	if v.can(rbac.ReadClusterSettings) {
		settings := []link{{Text: "Cluster settings", URL: pageURL("cluster-settings")}}
		p.Alert.Buttons = slices.Concat(settings, v.procedureLinks("restart"))
	}
	p.Sections = append(p.Sections, section{Title: "Findings", Table: t})
	if len(unchecked.Text) > 0 {
		p.Sections = append(p.Sections, unchecked)
	}
	p.Sections = append(p.Sections, cli)
	return p, nil
}
