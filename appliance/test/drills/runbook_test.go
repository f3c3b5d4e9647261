package drills

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unpackaged rewrites commands for the installed package into their equivalents for a node that a drill runs itself.
var unpackaged = strings.NewReplacer("/etc/cryptoserve/config.yaml", "FILE",
	"cryptoserve join CODE --name HOSTNAME --hsm softhsm --backup-dir /mnt/backups", "cryptoserved join --config FILE CODE",
	"'FINGERPRINT'", "FINGERPRINT\ncryptoserved serve --config FILE",
	" --server https://keys.example.com:8443 --ca ca.pem", " --code-file CODE --password-file PASSWORD",
	"login --user NAME", "login --user NAME --password-stdin < PASSWORD",
	">ca.pem", "> CA", ">new-ca.pem", "> CA",
	"/var/lib/cryptoserve/audit", "DIRECTORY",
	"systemctl start cryptoserve", "cryptoserved serve --config FILE",
	"systemctl enable --now cryptoserve", "cryptoserved serve --config FILE")

// runbookCommands returns the lines of the block that a page of docs/runbooks begins with, without comments.
func runbookCommands(t *testing.T, page string) []string {
	t.Helper()
	return sectionCommands(t, page, "")
}

// sectionCommands is like runbookCommands, but for the section with the given heading. An empty heading selects the top
// of the page.
func sectionCommands(t *testing.T, page, heading string) []string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("../../docs/runbooks", page+".md"))
	if err != nil {
		t.Fatal(err)
	}
	text := string(raw)
	if heading != "" {
		_, text, _ = strings.Cut(text, "\n## "+heading+"\n")
	}
	var list []string
	for line := range strings.Lines(text) {
		code, indented := strings.CutPrefix(strings.TrimRight(line, "\n"), "    ")
		switch {
		case strings.HasPrefix(line, "    #"): // who runs the commands
		case strings.HasPrefix(line, "    mv /var/lib/cryptoserve/"): // prepare configures a new data directory instead
		case indented:
			code, _, _ = strings.Cut(code, "  #")
			list = append(list, strings.Split(unpackaged.Replace(strings.TrimSpace(code)), "\n")...)
		case len(list) > 0:
			return list
		case strings.TrimSpace(line) != "" && !strings.HasPrefix(line, "#"):
			t.Fatalf("%s does not begin with what to type: %s", page, line)
		}
	}
	if len(list) == 0 {
		t.Fatalf("%s has no commands", page)
	}
	return list
}

// placeholder is a word of a command that the reader fills in, such as NODE.
var placeholder = regexp.MustCompile(`\b[A-Z][A-Z]+\b`)

// TestEveryPageHasADrill checks that the runbook pages and the drills match.
func TestEveryPageHasADrill(t *testing.T) {
	pages, err := filepath.Glob("../../docs/runbooks/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal("there are no pages", err)
	}
	pages = slices.DeleteFunc(pages, func(path string) bool { // these pages are not a single procedure
		return slices.Contains([]string{"README.md", "alerts.md", "incidents.md"}, filepath.Base(path))
	})
	for _, path := range pages {
		page := strings.TrimSuffix(filepath.Base(path), ".md")
		if _, ok := drills[page]; !ok {
			t.Errorf("nobody tries %s.md", page)
		}
		runbookCommands(t, page)
	}
	if len(pages) != len(drills) {
		t.Errorf("%d drills for %d pages", len(drills), len(pages))
	}
}
