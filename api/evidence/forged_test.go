package evidence

import (
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// forge rewrites a log from the given line onward with a consistent hash chain.
func forge(t *testing.T, dir, node string, from int) {
	t.Helper()
	parts, err := filepath.Glob(filepath.Join(dir, node, "*"+linesSuffix))
	check(t, err)
	before := ""
	for _, part := range parts {
		text, err := os.ReadFile(part)
		check(t, err)
		var out strings.Builder
		for line := range strings.Lines(string(text)) {
			if from--; from <= 0 {
				line = rewriteLine(line, before, before == "")
				before = hashOf(line)
			}
			out.WriteString(line)
		}
		check(t, os.WriteFile(part, []byte(out.String()), 0o600))
	}
}

// TestForgeryWithRemovedProofsIsFound simulates an attacker who rewrites a log, removes the proofs and regenerates the
// manifest.
func TestForgeryWithRemovedProofsIsFound(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 200})
	a.sign(t)
	kept, err := a.AuditPolicy(t.Context())
	check(t, err)
	for _, removed := range [][]string{{"tile", hashesName}, {"tile", hashesName, checkpointName}, {"tile", hashesName, checkpointName, "../" + policyName}} {
		dir := a.export(t, Export{})
		forge(t, dir, "node-1", 100)
		f, err := openExportDir(dir)
		check(t, err)
		m, err := f.readManifest()
		check(t, err)
		for _, name := range removed {
			name = path.Join("node-1", name)
			check(t, f.RemoveAll(name))
			maps.DeleteFunc(m.Files, func(file, _ string) bool { return strings.HasPrefix(file, name) })
		}
		check(t, errors.Join(f.writeManifest(m), f.Close()))
		if r, err := Verify(dir, Check{Policy: kept}); err != nil || r.OK() {
			t.Errorf("without %v: %v\n%s", removed, err, r)
		}
	}
}
