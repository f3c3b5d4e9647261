package finding

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

const referenceHead = `# Findings

<!-- Generated from appliance/finding/kinds.go by 'make generate'. Do not edit. -->

A finding is a condition that requires operator action: immediately (page), within days (ticket) or when convenient
(notice). [Monitoring](../operate/monitoring.md) shows where findings appear. A linked code leads to its runbook.
`

const tableHead = "\n## Urgency: %s\n\n| Code | Scope | Meaning |\n|---|---|---|\n"

// TestReference checks that the manual lists exactly the declared findings.
func TestReference(t *testing.T) {
	testenv.Generator(t)
	const page = "../docs/reference/findings.md"
	runbook, err := os.ReadFile("../docs/runbooks/alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	alerts := map[string]string{}
	for _, m := range regexp.MustCompile("### (\\w+)\n\n`([a-z-]+)`:").FindAllStringSubmatch(string(runbook), -1) {
		alerts[m[2]] = strings.ToLower(m[1])
	}

	rows := map[Urgency]string{}
	for _, k := range Kinds {
		code := "`" + k.Code + "`"
		if alert := alerts[k.Code]; alert != "" {
			code = "[" + code + "](../runbooks/alerts.md#" + alert + ")"
		} else if k.Urgency != Notice {
			t.Errorf("%s has no entry in appliance/docs/runbooks/alerts.md", k.Code)
		}
		if k.Acceptable {
			k.Meaning += ". Can be [accepted](../operate/monitoring.md#accept-a-finding)"
		}
		rows[k.Urgency] += fmt.Sprintf("| %s | %s | %s |\n", code, k.Scope, k.Meaning)
	}

	var want strings.Builder
	want.WriteString(referenceHead)
	for _, urgency := range []Urgency{Page, Ticket, Notice} {
		fmt.Fprintf(&want, tableHead, urgency)
		want.WriteString(rows[urgency])
	}

	if testenv.Generating() {
		if err := os.WriteFile(page, []byte(want.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != want.String() {
		t.Errorf("%s differs from Kinds; run 'make generate' (%v)", page, err)
	}
}
