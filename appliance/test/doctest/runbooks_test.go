package doctest

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestRunbooksHaveStandardSections(t *testing.T) {
	testenv.Convention(t)
	want := []string{"## When to use", "## Before you begin", "## Steps", "## Check the result"}
	sectionHeading := regexp.MustCompile(`(?m)^## .*`)
	firstStep := regexp.MustCompile(`(?m)^(### )?1\. `)

	for name, page := range Files(t, path.Join(root, manual, "runbooks"), ".md") {
		if name == "README.md" || name == "alerts.md" { // indexes, not procedures
			continue
		}
		if got := sectionHeading.FindAllString(page, len(want)); !slices.Equal(got, want) {
			t.Errorf("%s begins with the sections %q, want %q", name, got, want)
			continue
		}

		sections := sectionHeading.Split(page, -1)
		introduction, whenToUse, steps := sections[0], sections[1], sections[3]
		if len(Procedures(introduction+whenToUse)) > 0 {
			t.Errorf("%s has commands before it has said when to use them", name)
		}
		if !firstStep.MatchString(steps) {
			t.Errorf("%s has no numbered steps", name)
		}
	}
}

// The example HSM rejects the default join method. Tests that run the pages with SoftHSM2 cannot notice that.
func TestExampleJoinsNameAMethod(t *testing.T) {
	testenv.Convention(t)
	exampleJoin := regexp.MustCompile(`cryptoserve join .*` + exampleModule + `.*`)

	for name, page := range Files(t, path.Join(root, manual), ".md") {
		for _, join := range exampleJoin.FindAllString(page, -1) {
			if !joinMethod.MatchString(join) {
				t.Errorf("%s: %q needs --method shared or preloaded after --hsm", name, join)
			}
		}
	}
}

func TestProcedures(t *testing.T) {
	page := strings.Join([]string{
		"## Steps",
		"1. Stop.", "   ```sh", "   # As root", "   stop", "   ```",
		"   ```text", "   stopped", "   ```",
		"   ```bash", "   optional", "   ```",
		"2. Join.", "   ```sh", "   # As root",
		"   join --hsm /usr/safenet/lunaclient/lib/libCryptoki2_64.so --name a --method preloaded --standby", "   ```",
		"3. Approve.", "   ```sh", "   # As bob", "   approve", "   ```",
		"### Undo",
		"```sh", "# As bob", "undo", "```",
	}, "\n")

	want := []string{"# As root\nstop\njoin --hsm softhsm --name a --standby\n# As bob\napprove\n", "# As bob\nundo\n"}
	if got := Procedures(WithSoftHSM(page)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
