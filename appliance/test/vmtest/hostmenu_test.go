package vmtest_test

import (
	"os/exec"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestHostMenu runs the menu's functions on a temporary directory. It needs neither root nor an emulator.
func TestHostMenu(t *testing.T) {
	testenv.Slow(t)

	const script = "testdata/hostmenu.sh"

	names, err := exec.Command("bash", script).Output()
	if err != nil {
		t.Fatalf("cannot list the cases: %v", err)
	}

	for name := range strings.FieldsSeq(string(names)) {
		t.Run(name, func(t *testing.T) {
			out, err := exec.Command("bash", script, name, t.TempDir()).CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
