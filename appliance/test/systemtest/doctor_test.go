package systemtest

import (
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestDoctor runs the doctor command while the node is running and after it has stopped.
func TestDoctor(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := t.TempDir()
	d := dev(t, dir)
	config := filepath.Join(dir, "config.yaml")
	edit(t, config, "listen: 127.0.0.1:0", "listen: "+strings.TrimPrefix(d.url, "https://"))
	says := func(texts ...string) {
		t.Helper()
		output, code := run(t, "doctor", "--config", config)
		for _, text := range texts {
			if !strings.Contains(output, text) {
				t.Errorf("exit code %d; it does not say %q:\n%s", code, text, output)
			}
		}
		if strings.Contains(output, "FAIL") != (code == 1) {
			t.Errorf("exit code %d:\n%s", code, output)
		}
	}
	says("ok     configuration", "ok     node: node_")
	d.stop()
	says("FAIL   node: node_", "is not running", "next: ")
	edit(t, config, "listen: ", "listne: ")
	says("FAIL   configuration", "listne", "config check")
}
