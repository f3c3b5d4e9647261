package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// read returns a file of the repository.
func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestVersionFormat(t *testing.T) {
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-dev)?$`).MatchString(Version) {
		t.Errorf("the version %q is not MAJOR.MINOR.PATCH or MAJOR.MINOR.PATCH-dev", Version)
	}
}

func TestPythonVersion(t *testing.T) {
	want := `version = "` + strings.Replace(Version, "-dev", ".dev0", 1) + `"`
	if !strings.Contains(read(t, "api/python/pyproject.toml"), "\n"+want+"\n") {
		t.Errorf("pyproject.toml lacks %s; run 'make generate'", want)
	}
}

// TestReleasesAreDocumented checks that the changelog and the upgrade page list the same releases, starting with
// this one.
func TestReleasesAreDocumented(t *testing.T) {
	testenv.Convention(t)
	var sections, rows []string
	for _, m := range regexp.MustCompile(`(?m)^## (.*)$`).FindAllStringSubmatch(read(t, "CHANGELOG.md"), -1) {
		sections = append(sections, m[1])
	}
	row := regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \| (\S+) \|(.*)\| \d+ \|$`)
	for i, m := range row.FindAllStringSubmatch(read(t, "appliance/docs/operate/upgrades.md"), -1) {
		rows = append(rows, m[1]+" ("+m[2]+")")
		// A commit cannot contain its own hash, so the first row has none.
		if i > 0 && !regexp.MustCompile("^ `[0-9a-f]{7}` $").MatchString(m[3]) {
			t.Errorf("appliance/docs/operate/upgrades.md lacks the commit of %s", m[1])
		}
	}
	if len(rows) == 0 || !slices.Equal(sections, rows) {
		t.Fatalf("CHANGELOG.md lists %q, but appliance/docs/operate/upgrades.md lists %q", sections, rows)
	}
	const date = `\d{4}-\d\d-\d\d`
	number, development := strings.CutSuffix(Version, "-dev")
	for i, section := range sections {
		want := `\S+ \(` + date + `\)`
		switch {
		case i == 0 && development:
			want = regexp.QuoteMeta(number + " (unreleased)")
		case i == 0:
			want = regexp.QuoteMeta(number) + ` \(` + date + `\)`
		}
		if !regexp.MustCompile("^" + want + "$").MatchString(section) {
			t.Errorf("the version is %s, so the section %q of CHANGELOG.md must match %s", Version, section, want)
		}
	}
}

func TestVersionScript(t *testing.T) {
	// Each case starts in a source tree without a repository. The commit hash is replaced with COMMIT.
	const prepare = `mkdir -p tree/tools/package tree/appliance/release
cd tree
printf %s "$SCRIPT" >tools/package/version.sh
echo "const Version = \"$NUMBER\"" >appliance/release/release.go
commit() { git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm a; }
`
	const report = `
bash tools/package/version.sh 2>&1 | sed "s/$(git rev-parse HEAD 2>/dev/null | cut -c1-7 | grep . || echo none)/COMMIT/"`
	for name, tt := range map[string]struct{ number, setup, want string }{
		"development":        {"1.3.0-dev", "commit", "1.3.0-dev.20270102030405.gCOMMIT"},
		"modified":           {"1.3.0-dev", "touch a; commit; echo b >a", "1.3.0-dev.20270102030405.gCOMMIT-dirty"},
		"tag and new file":   {"1.3.0-dev", "commit; git tag v9.0.0; touch a", "1.3.0-dev.20270102030405.gCOMMIT"},
		"release":            {"1.3.0", "commit", "1.3.0"},
		"modified release":   {"1.3.0", "touch a; commit; echo b >a", "1.3.0-dirty"},
		"archive":            {"1.3.0-dev", "", "1.3.0-dev"},
		"dated archive":      {"1.3.0-dev", "export SOURCE_DATE_EPOCH=1700000000", "1.3.0-dev.20231114221320"},
		"another repository": {"1.3.0-dev", "(cd ..; commit)", "1.3.0-dev"},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("bash", "-ec", prepare+tt.setup+report)
			cmd.Dir = t.TempDir()
			cmd.Env = []string{
				"PATH=" + os.Getenv("PATH"), "TZ=JST-9", "GIT_CONFIG_NOSYSTEM=1", "GIT_COMMITTER_DATE=2027-01-02T03:04:05Z",
				"SCRIPT=" + read(t, "tools/package/version.sh"), "NUMBER=" + tt.number,
			}
			if out, err := cmd.CombinedOutput(); err != nil || string(out) != tt.want+"\n" {
				t.Errorf("got %q, want %s: %v", out, tt.want, err)
			}
		})
	}
}
