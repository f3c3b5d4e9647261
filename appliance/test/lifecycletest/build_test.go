//go:build lifecycle

package lifecycletest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"cryptoserve/appliance/test/programs"
)

// roundMarker is the line that the test daemon prints after each round of periodic tasks.
const roundMarker = "lifecycle: round done"

// The test daemon prints restoreMarker before each log command of an in-place restore, and then waits for restorePause.
const (
	restoreMarker = "lifecycle: restore command"
	restorePause  = 30 * time.Millisecond
)

// patch replaces the only match of a pattern in the source of a package.
type patch struct{ pkg, pattern, replacement string }

func constant(pkg, name, value string) patch {
	return patch{pkg, `(?m)^((?:const |\t)` + name + ` += ).*$`, "${1}" + value}
}

// patches shorten intervals and waiting periods, and report progress. They must not change any logic.
var patches = []patch{
	constant("appliance", "periodicInterval", "100 * time.Millisecond"),
	constant("appliance/internal/joiner", "pollInterval", "100 * time.Millisecond"),
	constant("appliance", "rekeyRetry", "200 * time.Millisecond"),
	constant("engine", "taskRetryDelay", "200 * time.Millisecond"),
	constant("engine/fleet", "masterKeyRetryDelay", "200 * time.Millisecond"),
	constant("cluster/state", "masterKeyDrainMillis", "500"),
	{"appliance", `(?s)(func \(n \*node\) runMasterKeyRotation\(.*?NewTicker\()time\.Second`, "${1}100 * time.Millisecond"},
	{"appliance", `func \(n \*node\) runPeriodicRound\(.*\{`, `${0} defer println("` + roundMarker + `");`},
	{
		"engine/fleet", `(?s)func \(f \*Fleet\) restore\(.*?propose := func\([^{]*\{`,
		fmt.Sprintf(`${0} println(%q); time.Sleep(%d);`, restoreMarker, restorePause),
	},
}

// buildDaemon builds cryptoserved with the patches and an adjustable clock. Both are applied as a build overlay, so the
// shipped binary has no test hooks.
func buildDaemon(dir string) (string, error) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		return "", err
	}
	clock, err := os.ReadFile("testdata/clock.go")
	if err != nil {
		return "", err
	}
	sources := map[string][]byte{filepath.Join(root, "appliance/cmd/cryptoserved/lifecycleclock.go"): clock}
	for _, p := range patches {
		if err := p.apply(root, sources); err != nil {
			return "", err
		}
	}
	replace := map[string]string{}
	for path, source := range sources {
		replace[path] = filepath.Join(dir, fmt.Sprintf("overlay-%d.go", len(replace)))
		if err := os.WriteFile(replace[path], source, 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(file, overlay, 0o600); err != nil {
		return "", err
	}
	return programs.Build(dir, programs.Daemon, "-overlay", file, "-ldflags", "-checklinkname=0")
}

// apply stores the patched file in sources, by its path.
func (p patch) apply(root string, sources map[string][]byte) error {
	files, err := filepath.Glob(filepath.Join(root, p.pkg, "*.go"))
	if err != nil {
		return err
	}
	pattern, matches := regexp.MustCompile(p.pattern), 0
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, patched := sources[file]
		if !patched {
			if source, err = os.ReadFile(file); err != nil {
				return err
			}
		}
		if n := len(pattern.FindAll(source, -1)); n > 0 {
			matches += n
			sources[file] = pattern.ReplaceAll(source, []byte(p.replacement))
		}
	}
	if matches != 1 {
		return fmt.Errorf("%s has %d matches for %s, want 1: update patches in build_test.go", p.pkg, matches, pattern)
	}
	return nil
}
