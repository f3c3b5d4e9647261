package hsmtest

import (
	"flag"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
)

var update = flag.Bool("update", false, "rewrite the support matrix in the manual")

const (
	matrixPage = "../../appliance/docs/reference/hsm-support.md"
	realModule = "real module"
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
		matrixRow{name: "softhsm", basis: realModule}.check(t, SoftHSM(t), soPIN)
	})
	// The YubiHSM's rows come from its real library, and no vendor document supports a row for Utimaco.
	names := []string{"luna", "kmsp11"}
	if !testenv.Quick() {
		names = append(names, "cloudhsm", "nshield", "kryoptic")
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			matrixRow{name: name, basis: "simulation"}.check(t, vendorNamed(name).Token(t), "")
		})
	}
}

// matrixRow identifies a row of the support matrix. The version is written by -update but not compared, because
// Debian unstable changes. If it is empty, the manual's is kept.
type matrixRow struct{ name, version, basis string }

// check probes an HSM, and requires that its profile fits, that no object is left and that the manual has the result.
func (row matrixRow) check(t *testing.T, c hsm.Config, officerPIN string) hsm.Report {
	before := countObjects(t, c)
	report, err := hsm.Prober{OfficerPIN: sensitive.New([]byte(officerPIN))}.Run(t.Context(), c)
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
	t.Logf("cross-check: %s", report.CrossCheck)
	logVerdict(t, row.name, report)
	if report.Verdict.Keys == "" || len(report.Refused) > 0 {
		t.Fatalf("the built-in profile does not fit: %s %v", report.Verdict.Why, report.Refused)
	}
	row.compare(t, &report)
	return report
}

func (row matrixRow) compare(t *testing.T, report *hsm.Report) {
	matrixMu.Lock()
	defer matrixMu.Unlock()
	page, err := os.ReadFile(matrixPage)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(page), "\n")
	i := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, "| `"+row.name+"` | ") })
	if i < 0 {
		t.Fatalf("add this row to the support matrix:\n%s", row.format(report))
	}
	if !*update || row.version == "" {
		row.version = strings.Split(lines[i], " | ")[1]
	}
	switch want := row.format(report); {
	case lines[i] == want:
	case *update:
		lines[i] = want
		if err := os.WriteFile(matrixPage, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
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

func (row matrixRow) format(report *hsm.Report) string {
	cells := []string{"`" + row.name + "`", row.version, row.basis, protectedKeys(report)}
	for _, feature := range []string{
		hsm.FeatureRotation, hsm.FeatureSharedJoin, hsm.FeatureKeyTransfer, hsm.FeatureRecovery, hsm.FeatureMigration,
		hsm.FeatureNonExtractable,
	} {
		cells = append(cells, string(report.Capability(feature).Result))
	}
	return "| " + strings.Join(cells, " | ") + " |"
}

// protectedKeys describes the storage and the algorithms of HSM-protected keys.
func protectedKeys(report *hsm.Report) string {
	var algorithms []string
	for _, c := range report.Capabilities {
		if _, ok := algs.Lookup(algs.Name(c.Feature)); ok && c.Result == hsm.Verified {
			algorithms = append(algorithms, c.Feature)
		}
	}
	switch {
	case len(algorithms) == 0:
		return "none"
	case report.Verdict.Keys == hsm.KeysFull:
		return "wrapped: " + strings.Join(algorithms, ", ")
	default:
		return "resident: " + strings.Join(algorithms, ", ")
	}
}
