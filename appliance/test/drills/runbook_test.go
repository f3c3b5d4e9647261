package drills

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/test/doctest"
	"cryptoserve/tools/dev/testenv"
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

// runbookCommands returns the commands of the main procedure of a page in docs/runbooks, without comments.
func runbookCommands(t *testing.T, page string) []string {
	t.Helper()
	return sectionCommands(t, page, "")
}

// sectionCommands is like runbookCommands, but for the first procedure after the given heading. An empty heading
// selects "Steps", or the top of a page that has no such section.
func sectionCommands(t *testing.T, page, heading string) []string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("../../docs/runbooks", page+".md"))
	if err != nil {
		t.Fatal(err)
	}

	text := doctest.WithSoftHSM(string(raw))
	if heading != "" {
		_, text, _ = strings.Cut(text, "## "+heading+"\n")
	} else if _, steps, ok := strings.Cut(text, "\n## Steps\n"); ok {
		text = steps
	}
	procedures := doctest.Procedures(text)
	if len(procedures) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}

	var list []string
	for line := range strings.Lines(procedures[0]) {
		switch {
		case strings.HasPrefix(line, "#"): // who runs the commands
		case strings.HasPrefix(line, "mv /var/lib/cryptoserve/"): // prepare configures a new data directory instead
		default:
			code, _, _ := strings.Cut(line, "  #")
			list = append(list, strings.Split(unpackaged.Replace(strings.TrimSpace(code)), "\n")...)
		}
	}
	return list
}

// placeholder is a word of a command that the reader fills in, such as NODE.
var placeholder = regexp.MustCompile(`\b[A-Z][A-Z]+\b`)

// TestEveryPageHasADrill checks that the runbook pages and the drills match.
func TestEveryPageHasADrill(t *testing.T) {
	testenv.Convention(t)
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
			t.Errorf("the runbook %s.md has no drill; add one to the table drills", page)
		}
		runbookCommands(t, page)
	}
	if len(pages) != len(drills) {
		t.Errorf("%d drills for %d pages", len(drills), len(pages))
	}
}
