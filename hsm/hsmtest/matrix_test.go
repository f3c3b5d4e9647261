package hsmtest

import (
	"flag"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
)

var update = flag.Bool("update", false, "rewrite the support matrix in the manual")

const (
	matrixPage    = "../../appliance/docs/reference/hsm-support.md"
	matrixHeading = "## Support matrix"
)

// matrixMu serializes access to matrixPage.
var matrixMu sync.Mutex

// TestSupportMatrix checks the manual's rows for SoftHSM2 and the simulated HSMs. TestRealToken checks the other rows.
func TestSupportMatrix(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	t.Run("softhsm", func(t *testing.T) {
		t.Parallel()
		checkMatrixRow(t, "softhsm", "Real module", SoftHSM(t))
	})
	for _, v := range Vendors() {
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			checkMatrixRow(t, v.Name, "Simulation", v.Token(t))
		})
	}
}

// checkMatrixRow probes an HSM, checks that the probe leaves no objects, and compares the result with the manual.
func checkMatrixRow(t *testing.T, name, basis string, c hsm.Config) {
	before := countObjects(t, c)
	report, err := hsm.ProbeCapabilities(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if after := countObjects(t, c); after != before {
		t.Errorf("the HSM had %d objects before the probe and has %d now", before, after)
	}
	for _, c := range report.Capabilities {
		if c.Result != hsm.Verified {
			t.Logf("%s: %s: %s", c.Feature, c.Result, c.Detail)
		}
	}
	want := matrixRow(name, basis, &report)

	matrixMu.Lock()
	defer matrixMu.Unlock()
	page, err := os.ReadFile(matrixPage)
	if err != nil {
		t.Fatal(err)
	}
	head, matrix, _ := strings.Cut(string(page), matrixHeading)
	lines := strings.Split(matrix, "\n")
	switch i := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, "| `"+name+"` |") }); {
	case i < 0:
		t.Errorf("add this row to the support matrix:\n%s", want)
	case lines[i] == want:
	case *update:
		lines[i] = want
		if err := os.WriteFile(matrixPage, []byte(head+matrixHeading+strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("the support matrix is stale; run the test with -update\nmanual: %s\nprobe:  %s", lines[i], want)
	}
}

func countObjects(t *testing.T, c hsm.Config) (count int) {
	t.Run("CountObjects", func(t *testing.T) { // the raw session closes when the subtest ends
		r := openRaw(t, c)
		found, err := r.m.Find(r.s, nil)
		if err != nil {
			t.Fatal(err)
		}
		count = len(found)
	})
	return count
}

func matrixRow(name, basis string, report *hsm.Report) string {
	results := map[string]string{}
	storage := "none"
	var algorithms, disabled []string
	for _, c := range report.Capabilities {
		results[c.Feature] = string(c.Result)
		switch {
		case c.Result == hsm.NotTested && !report.Profile().Supports(algs.Name(c.Feature)):
			disabled = append(disabled, c.Feature)
		case c.Result != hsm.Verified:
		case c.Feature == hsm.FeatureWrappedKeys || c.Feature == hsm.FeatureResidentKeys:
			storage = strings.TrimSuffix(c.Feature, " keys")
		case c.Feature == strings.ToUpper(c.Feature): // an algorithm name
			algorithms = append(algorithms, c.Feature)
		}
	}
	if len(algorithms) > 0 {
		storage += ": " + strings.Join(algorithms, ", ")
	}
	if len(disabled) > 0 {
		storage += "; disabled by the profile and not tested: " + strings.Join(disabled, ", ")
	}
	return "| " + strings.Join([]string{
		"`" + name + "`", basis, results[hsm.FeatureDerivation], storage, results[hsm.FeatureKeyTransfer],
		results[hsm.FeatureCustodians], results[hsm.FeatureMigration], results[hsm.FeatureNonExtractable],
	}, " | ") + " |"
}
