package doctest

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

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
