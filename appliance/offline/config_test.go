package offline

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestChecksLoadTheModules(t *testing.T) {
	dir := t.TempDir()
	module, file := filepath.Join(dir, "vendor.so"), filepath.Join(dir, "config.yaml")
	text := fmt.Sprintf("version: 1\ndata_dir: %q\nhsm:\n  module: %[2]q\n"+
		"  stores: [{name: pki, module: %[2]q, token: pki, login: false, tenants: [default]}]\n", dir, module)
	for path, content := range map[string]string{module: "", file: text} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	var doctor strings.Builder
	if err := Examine(t.Context(), file, "test", &doctor); err == nil {
		t.Error("doctor reports no failure")
	}
	check := fmt.Sprint(CheckConfig(t.Context(), file, io.Discard))
	for _, output := range []string{doctor.String(), check} {
		if strings.Count(output, "file too short") != 2 || !strings.Contains(output, "hsm.stores[0].module") {
			t.Errorf("want the loader's message for the HSM and the key store, got:\n%s", output)
		}
	}

	if os.Geteuid() != 0 {
		return
	}
	if err := os.Chown(file, 65534, -1); err != nil {
		t.Fatal(err)
	}
	var notes strings.Builder
	if err := CheckConfig(t.Context(), file, &notes); err != nil || !strings.Contains(notes.String(), "were not loaded") {
		t.Errorf("root must skip another user's modules with a warning, got %v and %q", err, notes.String())
	}
}
