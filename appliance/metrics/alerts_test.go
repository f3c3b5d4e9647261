package metrics

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"cryptoserve/appliance/finding"
	"cryptoserve/tools/dev/testenv"
)

const (
	rulesFile  = "../deploy/prometheus/rules.yml"
	alertsPage = "../docs/runbooks/alerts.md"
)

func read(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// TestNamesAreExported checks that every metric named in the rules, the dashboard or the manual is exported.
func TestNamesAreExported(t *testing.T) {
	testenv.Convention(t)
	exported := map[string]bool{}
	for _, m := range table {
		exported[Prefix+m.Name] = true
		for _, name := range m.Names() {
			exported[name] = true
		}
	}
	for _, file := range []string{rulesFile, "../deploy/prometheus/rules_test.yml", "../deploy/grafana/cryptoserve.json", alertsPage, "../docs/reference/metrics.md"} {
		names := regexp.MustCompile(`\b`+Prefix+`[a-z_]+`).FindAllString(read(t, file), -1)
		if len(names) < 2 {
			t.Errorf("%s names %v: the search is broken", file, names)
		}
		for _, name := range names {
			if !exported[name] && !strings.HasPrefix(name, Prefix+"process_") {
				t.Errorf("%s names %s, which no node exports", file, name)
			}
		}
	}
}

// TestAlerts checks that the alerts match the findings that nodes report and the alert runbook.
func TestAlerts(t *testing.T) {
	testenv.Convention(t)
	var rules struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr         string
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, rulesFile)), &rules); err != nil {
		t.Fatal(err)
	}
	var headings []string
	for _, m := range regexp.MustCompile(`(?m)^### (\w+)$`).FindAllStringSubmatch(read(t, alertsPage), -1) {
		headings = append(headings, strings.ToLower(m[1]))
	}
	raised := map[string]string{}
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			if r.Alert == "" {
				continue
			}
			page, heading, _ := strings.Cut(r.Annotations["runbook_url"], "#")
			i := slices.Index(headings, heading)
			if page != "appliance/docs/runbooks/alerts.md" || i < 0 || heading != strings.ToLower(r.Alert) {
				t.Errorf("%s: runbook_url %q names no heading of appliance/docs/runbooks/alerts.md", r.Alert, r.Annotations["runbook_url"])
				continue
			}
			headings = slices.Delete(headings, i, i+1)
			if r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
				t.Errorf("%s needs a summary and a description in %s", r.Alert, rulesFile)
			}
			if m := regexp.MustCompile(`^cryptoserve_finding\{code="([a-z-]+)"\} == 1$`).FindStringSubmatch(r.Expr); m != nil {
				raised[m[1]] = r.Labels["severity"]
			}
		}
	}
	if len(headings) > 0 {
		t.Errorf("%s has headings without an alert: %v", alertsPage, headings)
	}
	for _, k := range finding.Kinds {
		want := string(k.Urgency)
		if k.Urgency == finding.Notice {
			want = ""
		}
		if raised[k.Code] != want {
			t.Errorf("%s: %s has an alert with severity %q, want %q", rulesFile, k.Code, raised[k.Code], want)
		}
		delete(raised, k.Code)
	}
	if len(raised) > 0 {
		t.Errorf("%s has alerts for unknown findings: %v", rulesFile, raised)
	}
}

// TestRules validates and tests the rules with promtool.
func TestRules(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	testenv.Require(t, testenv.HasPrograms("promtool"))
	for _, args := range [][]string{{"check", "rules", rulesFile}, {"test", "rules", "../deploy/prometheus/rules_test.yml"}} {
		if out, err := exec.Command("promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}
