package host

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
)

// TestFIPSNeedsAFrozenModule relies on the test binary using the toolchain's in-tree FIPS module, with FIPS mode on or
// off.
func TestFIPSNeedsAFrozenModule(t *testing.T) {
	const variable = "CRYPTOSERVE_TEST_FIPS"
	if os.Getenv(variable) != "" {
		t.Log(CheckFIPS(algs.Enabled))
		return
	}
	for _, mode := range []algs.Mode{algs.Disabled, algs.Preferred} {
		if err := CheckFIPS(mode); err != nil {
			t.Errorf("%s: %v", mode, err)
		}
	}
	for debug, want := range map[string]string{"fips140=off": "fips140=off", "fips140=on": "without a frozen"} {
		cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
		cmd.Env = append(os.Environ(), variable+"=1", "GODEBUG="+debug)
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v\n%s", debug, err, out)
		}
	}
}
